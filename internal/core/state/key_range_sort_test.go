package state

import (
	"fmt"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

func TestLimitOfOneKeepsOnlyTheBestKeys(t *testing.T) {
	s := newStore(t)
	for i := range 3000 {
		s.put(fmt.Sprint("k", i*i%1999, "=", i%7))
	}
	for _, target := range []command.SortTarget{command.SortByKey, command.SortByVersion, command.SortByCreate, command.SortByMod, command.SortByValue} {
		for _, order := range []command.SortOrder{command.SortAscending, command.SortDescending} {
			r := command.Range{Key: "k", End: "l", SortTarget: target, SortOrder: order}
			want, _ := s.get(r)
			want.KVs, want.More, r.Limit = want.KVs[:1], true, 1
			got, _ := s.get(r)
			same(t, fmt.Sprint(target, order), got, want)
			rc := newRangeCollector(s.m.View(), &r, new(RangeResult))
			for i := 0; i < 100 && rc.add(KeyValue{Key: fmt.Sprint(i)}); i++ {
				if len(rc.res.KVs) > 2 {
					t.Fatalf("%v %v: %d keys are kept, want two", target, order, len(rc.res.KVs))
				}
			}
		}
	}
}
