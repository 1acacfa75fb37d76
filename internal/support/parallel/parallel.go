// Package parallel makes calls at the same time.
package parallel

import "sync"

// Run calls do for each number below n, all at the same time, and waits for them.
func Run(n int, do func(i int)) {
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { do(i) })
	}
	all.Wait()
}
