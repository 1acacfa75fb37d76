// Package job plans long changes that a member makes in steps for a caller: it restores items to an earlier state,
// removes them, and copies or moves them.
//
// # Idea
//
// All jobs are alike: history says what each item was, and the job says what it should be. So a Plan walks through the
// differences between two states and turns them into Edits of bounded size. It holds one step and the parents of the
// present item, however many items there are.
//
// The caller gives the Plan the newest state, proposes the Edit and reports the outcome. A Plan has no goroutine
// and no clock, so the simulator runs it as a member does.
//
// # Invariants
//
//   - An item is changed only if it is still as it was when the job began. Each item of an Edit has that as its
//     condition. So a later write of another client stays, and an Edit that is applied late, or twice, does no harm.
//   - A znode gets at least the sequence counter of its original.
//   - Each item of the extent ends as the job wants it, or is reported as Skipped, with the reason.
//   - First everything is created and changed, parents before children. Then items are removed, children before
//     parents. So a move can be interrupted at any point and nothing is lost. A job that is started again continues
//     where it was: what is done is no longer a difference.
//   - A job that fits into one step is one Edit: readers see none of it or all.
//
// # Why not simpler
//
// A list of all changes takes gigabytes for a tree of a million znodes, and one Edit of any size would block all
// writers.
//
// In byte order, names do not always follow their parents: /a/b-c is between /a/b and /a/b/d. So the plan keeps the
// chain of names that the present name begins with. A znode is removed when the walk has left all names that begin with
// its own.
package job
