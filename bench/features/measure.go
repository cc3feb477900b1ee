// Measures one row.

package main

import (
	"context"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

type cost struct {
	cpu, wall time.Duration
	pause     time.Duration // the longest get of another client
	peak      int           // kB
	command   bool          // cpu and peak are those of a client's process, not of the servers
	failure   string
}

// step is a row that later rows depend on.
func (r *run) step(name string, work func()) {
	if wanted(name) {
		r.row(name, work)
	} else {
		work()
	}
}

// ourRow is a row for something that etcd does not have.
func (r *run) ourRow(name string, work func()) {
	if r.ours {
		r.row(name, work)
	} else {
		r.costs[name] = &cost{}
	}
}

// row measures work, if the row was chosen. A panic in work fails only this row.
func (r *run) row(name string, work func()) {
	if !wanted(name) {
		return
	}
	r.settle()
	for _, pid := range r.pids() {
		resetPeak(pid)
	}
	whole, now := r.Context, &cost{}
	life, end := context.WithTimeout(whole, rowTimeout())
	r.Context, r.now, r.costs[name] = life, now, now
	var beside sync.WaitGroup
	isUp := len(r.pids()) > 0
	if isUp && r.isProfiled() {
		beside.Go(func() { r.saveProfile(name) })
		time.Sleep(time.Second) // The member loads its profiler.
	}
	bystander := r.dial(r.url)
	defer bystander.Close()
	// Only the wait counts. With authentication on, the answer is a refusal.
	probe := func() { pb.NewKVClient(bystander.ActiveConnection()).Range(life, &pb.RangeRequest{Key: value}) }
	if isUp && !strings.Contains(name, "restart") && name != "disaster-restore" {
		probe()
		beside.Go(func() {
			for ; life.Err() == nil; time.Sleep(100 * time.Millisecond) {
				sent := time.Now()
				probe()
				now.pause = max(now.pause, time.Since(sent))
			}
		})
	}
	before, began := r.cpu(), time.Now()
	now.failure = attempt(func() { work(); check(life.Err()) })
	now.wall = time.Since(began)
	end()
	r.Context = whole
	if !now.command {
		r.settle()
		now.cpu += r.cpu() - before
		for _, pid := range r.pids() {
			now.peak = max(now.peak, peak(pid))
		}
	}
	beside.Wait()
}

func rowTimeout() time.Duration { return time.Duration(options.RowSeconds * float64(time.Second)) }

// settle waits for the work that a server does after it has answered.
func (r *run) settle() {
	for range 40 {
		before := r.cpu()
		time.Sleep(100 * time.Millisecond)
		if r.cpu()-before <= time.Duration(r.members)*10*time.Millisecond {
			return
		}
	}
}

// cpu is the CPU time that all servers of this run have used so far.
func (r *run) cpu() time.Duration {
	sum := r.spent
	for _, pid := range r.pids() {
		sum += cpuOf(pid)
	}
	return sum
}
