package mvcc

// sums has the sizes of a space. They depend only on what was written and on the floor. See "Reclaiming" in the package
// comment.
type sums[R any] struct {
	size     func(key string, r *R) int64
	live     int64 // bytes of the newest versions, without tombstones
	liveKeys int
	freeable int64 // sum of the amounts of all entries ever logged; see amount
	freed    int64 // the part of freeable that is below the floor

	throughFloor int64 // the part that is below it or at it
}

// add adds a version that has become the newest of its key.
func (s *sums[R]) add(v *Version[R]) {
	s.freeable += s.amount(v)
	s.countLive(v, 1)
}

// subtract is the opposite of add.
func (s *sums[R]) subtract(v *Version[R]) {
	s.freeable -= s.amount(v)
	s.countLive(v, -1)
}

// countLive updates the sizes of the live keys. With sign 1, v becomes the newest version of its key. With sign -1,
// this is undone.
func (s *sums[R]) countLive(v *Version[R], sign int) {
	if p := v.prev.Live(); p != nil {
		s.live -= int64(sign) * s.size(p.key, &p.Record)
		s.liveKeys -= sign
	}
	if !v.Deleted() {
		s.live += int64(sign) * s.size(v.key, &v.Record)
		s.liveKeys += sign
	}
}

// amount returns how many bytes of history disappear when v falls below the floor: its predecessor, which only readers
// before v need, and v itself if it is a tombstone.
func (s *sums[R]) amount(v *Version[R]) int64 {
	var n int64
	if p := v.prev.Live(); p != nil {
		n = s.size(p.key, &p.Record)
	}
	if v.Deleted() {
		n += s.size(v.key, &v.Record)
	}
	return n
}
