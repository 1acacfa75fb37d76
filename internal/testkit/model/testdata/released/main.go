// Program released runs the state machine of the commit in which it is built. TestReleased of internal/testkit/model
// builds it with the sources of released commits, sends it steps, and reads the results.
package main

import (
	"encoding/gob"
	"errors"
	"io"
	"log"
	"os"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// step is one step of the machine: begin a new cluster, continue from a snapshot, or apply an entry.
type step struct {
	Found       bool
	Kinds       []uint8 // kinds of the records in a snapshot
	Data        [][]byte
	Index, Term uint64
	Batch       []byte
	Reclaim     int
	Export      bool // answer with a snapshot
}

// answer is the result of a step.
type answer struct {
	Results []result
	Digest  uint64
	Kinds   []uint8
	Data    [][]byte
}

// result has those parts of a command's result that the state machines of all releases return.
type result struct {
	Code           string
	Revision, Zxid int64
	Seq            uint64
}

// Record implements state.Sink.
func (a *answer) Record(kind uint8, data []byte) error {
	a.Kinds, a.Data = append(a.Kinds, kind), append(a.Data, append([]byte(nil), data...))
	return nil
}

// Next implements state.Source.
func (s *step) Next() (kind uint8, data []byte, err error) {
	if len(s.Kinds) == 0 {
		return 0, nil, io.EOF
	}
	kind, data = s.Kinds[0], s.Data[0]
	s.Kinds, s.Data = s.Kinds[1:], s.Data[1:]
	return kind, data, nil
}

func main() {
	var m *state.Machine
	from, to := gob.NewDecoder(os.Stdin), gob.NewEncoder(os.Stdout)
	for {
		var s step
		err := from.Decode(&s)
		if errors.Is(err, io.EOF) {
			return
		}
		var a answer
		if err == nil {
			m, err = s.do(m, &a)
		}
		if err == nil {
			err = to.Encode(&a)
		}
		if err != nil {
			log.Fatal(err)
		}
	}
}

func (s *step) do(m *state.Machine, a *answer) (*state.Machine, error) {
	switch {
	case s.Found:
		return newCluster(7, []state.Member{{ID: 1, PeerURLs: []string{"http://p:1"}}, {ID: 2, PeerURLs: []string{"http://p:2"}}}), nil
	case len(s.Kinds) > 0:
		return state.Load(s, 3)
	case s.Export:
		return m, m.Export(m.View(), a)
	}
	e := state.Entry{Index: s.Index, Term: s.Term}
	if err := command.DecodeBatch(s.Batch, &e.Batch); err != nil {
		return nil, err
	}
	var out state.Output
	m.Apply(&e, &out, nil)
	for i := range out.Results {
		r := &out.Results[i]
		a.Results = append(a.Results, result{r.Code.String(), r.Revision, r.Zxid, r.Seq})
	}
	a.Digest = m.Digest()
	m.Reclaim(s.Reclaim, m.View().Seq())
	return m, nil
}
