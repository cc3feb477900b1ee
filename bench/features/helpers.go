// Loops and checks. A failed check panics, which fails its row.

package main

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
)

// n scales a size by --scale.
func n(size int) int { return max(1, int(float64(size)*options.Scale)) }

func list[T any](count int, item func(int) T) []T {
	items := make([]T, count)
	for i := range items {
		items[i] = item(i)
	}
	return items
}

// each calls work with 0 to count-1, from so many goroutines, and passes on the first panic.
func each(count, workers int, work func(int)) {
	var next atomic.Int64
	var failure atomic.Value
	loop := func() {
		for i := int(next.Add(1)) - 1; i < count && failure.Load() == nil; i = int(next.Add(1)) - 1 {
			work(i)
		}
	}
	if workers == 1 {
		loop()
		return
	}
	var all sync.WaitGroup
	for range workers {
		all.Go(func() {
			if text := attempt(loop); text != "" {
				failure.CompareAndSwap(nil, text)
			}
		})
	}
	if all.Wait(); failure.Load() != nil {
		panic(failure.Load())
	}
}

// attempt returns the text of the panic that ended work, or "".
func attempt(work func()) (failure string) {
	defer func() {
		if cause := recover(); cause != nil {
			failure = fmt.Sprint(cause)
		}
	}()
	work()
	return
}

// drain reads a stream to its end.
func drain[T any](receive func() (T, error)) {
	for {
		if _, err := receive(); err == io.EOF {
			return
		} else {
			check(err)
		}
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](result T, err error) T { check(err); return result }

func equal[T comparable](got, want T) {
	if got != want {
		panic(fmt.Sprint("got ", got, ", not ", want))
	}
}
