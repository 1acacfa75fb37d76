package plan

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
)

const (
	// stepItems and stepBytes limit one edit. Every member accepts much larger ones.
	stepItems, stepBytes = 1000, 512 << 10
	// spoolBytes is how many bytes a spool keeps in memory.
	spoolBytes = 16 << 20
)

// spool stores changes in pages. If there are many, they are in a temporary file without a name.
type spool struct {
	open  []change // the last page, which may get more
	bytes int
	ends  []int64 // where the other pages end
	text  []byte
	file  *os.File
}

// size returns about what the change adds to a request.
func (c *change) size() int {
	it := &c.Item
	size := 100 + len(it.Name.Path) + len(it.Name.Key) + len(it.If)
	if it.Text != nil {
		size += len(*it.Text)
	} else if it.Binary != nil {
		size += len(*it.Binary) / 4 * 3
	}
	for _, a := range it.ACL {
		size += 50 + len(a.ID)
	}
	return size
}

func (s *spool) add(c *change) error {
	if s.open, s.bytes = append(s.open, *c), s.bytes+c.size(); s.bytes < stepBytes {
		return nil
	}
	return s.turn()
}

// turn stores the last page.
func (s *spool) turn() error {
	if len(s.open) == 0 {
		return nil
	}
	text, err := json.Marshal(s.open)
	if err != nil {
		return err
	}
	s.open, s.bytes, s.ends, s.text = nil, 0, append(s.ends, s.size()+int64(len(text))), append(s.text, text...)
	if s.size() <= spoolBytes {
		return nil
	}
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "okapi-plan-"); err == nil {
			_ = os.Remove(s.file.Name()) // So a kill leaves no values behind. Where this fails, close removes it.
		}
	}
	if err == nil {
		_, err = s.file.Write(s.text)
	}
	if s.text = nil; err != nil {
		return fmt.Errorf("the plan needs room for a copy of the data: set TMPDIR to a directory that has it: %w", err)
	}
	return nil
}

func (s *spool) size() int64 { return s.start(len(s.ends)) }

func (s *spool) start(page int) int64 {
	if page == 0 {
		return 0
	}
	return s.ends[page-1]
}

// page returns a stored page.
func (s *spool) page(i int) (all []change, err error) {
	var in io.ReaderAt = bytes.NewReader(s.text)
	if s.file != nil {
		in = s.file
	}
	err = json.NewDecoder(io.NewSectionReader(in, s.start(i), s.ends[i]-s.start(i))).Decode(&all)
	return all, err
}

func (s *spool) close() {
	if s.file != nil { // Nobody needs its content.
		_ = s.file.Close()
		_ = os.Remove(s.file.Name())
	}
}
