package state

import "github.com/okapi-kv/okapi/internal/core/mvcc"

// Go compiles all methods of a generic type again in each package that can reach it, through fields or method
// signatures, exported or not. Most packages can reach a Machine. So the fields that hold a space have the type any,
// and these accessors are functions. TestImportersDoNotCompileSpaces checks that.

// plainOf returns the plain keys of a machine.
func plainOf(m *Machine) *mvcc.Space[value] { return m.plain.(*mvcc.Space[value]) }

// treeOf returns the znodes of a machine, by path: "/", "/a", "/a/b".
func treeOf(m *Machine) *mvcc.Space[znode] { return m.tree.(*mvcc.Space[znode]) }

// tombstonesOf returns the tombstones of a prepared deletion.
func tombstonesOf(p *Prepared) *mvcc.Tombstones[value] { return p.tombstones.(*mvcc.Tombstones[value]) }
