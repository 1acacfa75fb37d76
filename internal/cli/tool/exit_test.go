package tool

import (
	"regexp"
	"slices"
	"strconv"
	"testing"
)

// TestExitCodesInHelp: the help is the only list of the codes, and scripts rely on them.
func TestExitCodesInHelp(t *testing.T) {
	t.Parallel()
	var got []int
	for _, text := range regexp.MustCompile(`\d+`).FindAllString(ExitCodes, -1) {
		if code, _ := strconv.Atoi(text); code > 1 {
			got = append(got, code)
		}
	}
	want := []int{
		statusNotFound, statusChanged, statusNoAnswer, statusUnknown, statusAttention, statusInterrupted, statusBrokenPipe,
		statusTrouble, statusTaken, statusLost, 127,
	}
	if !slices.Equal(got, want) {
		t.Errorf("the help has the codes %v, want %v", got, want)
	}
}
