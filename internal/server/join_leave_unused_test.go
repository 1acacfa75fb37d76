package server

import "testing"

// alone starts members without the others, until they have served. write says which of them get a key.
func (r *restoredMembers) alone(write ...int) {
	r.t.Helper()
	for number := 1; number <= 3; number++ {
		r.members[number-1].start(r.t)
	}
	for number := 1; number <= 3; number++ {
		r.serve(number)
	}
	for _, number := range write {
		r.put(number, "a")
	}
	for _, m := range r.members {
		if err := m.stop(); err != nil {
			r.t.Fatal(err)
		}
	}
}

// TestUnusedMembersFormOneCluster: three members were each started alone, and nobody has used them. With a list of all
// three, they are one cluster.
func TestUnusedMembersFormOneCluster(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := newRestoredMembers(t)
		r.alone()
		for _, m := range r.members {
			m.start(t, r.founds)
		}
		for _, m := range r.members {
			m.log.Wait(t, "leaves its empty cluster")
			select {
			case <-m.ready: // It may have served alone until it has heard of the others.
			default:
			}
		}
		r.together()
	})
}

// TestOneWriteKeepsTheData: a member with a single write never gives up its data. The unused ones wait to be added.
func TestOneWriteKeepsTheData(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := newRestoredMembers(t)
		r.alone(2)
		for _, m := range r.members {
			m.start(t, r.founds)
		}
		r.members[0].log.Wait(t, "okapi member add n1")
		r.members[2].log.Wait(t, "okapi member add n3")
		r.serve(2)
		if !r.has(2, "a") {
			t.Error("the only write is lost")
		}
	})
}

// TestUnusedMemberKeepsItsVote: the first member was down when the others stored a write. Then the third one gets the
// disk of another cluster. The first member must not give way to that, because the second one needs its vote.
func TestUnusedMemberKeepsItsVote(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r := newRestoredMembers(t)
		stop := func(numbers ...int) {
			for _, number := range numbers {
				if err := r.members[number-1].stop(); err != nil {
					t.Fatal(err)
				}
			}
		}
		for number := 1; number <= 3; number++ {
			r.members[number-1].start(t, r.founds)
		}
		for number := 1; number <= 3; number++ {
			r.serve(number)
		}
		stop(1)
		r.put(2, "a")
		stop(2, 3)
		third := "data-dir=" + t.TempDir()
		r.members[2].start(t, third)
		r.serve(3)
		r.put(3, "b")
		r.members[0].start(t, r.founds)
		r.members[0].log.Wait(t, "not serving yet")
		r.members[1].start(t, r.founds)
		r.serve(1)
		if !r.has(1, "a") {
			t.Error("the cluster has lost an acknowledged write")
		}
	})
}
