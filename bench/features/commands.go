// Runs clients as processes, and counts their cost instead of the server's.

package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os/exec"
	"sync/atomic"
	"time"
)

// tool prepares "holdfast KIND", or for etcd its etcdctl or etcdutl.
func (r *run) tool(kind string, args ...string) *exec.Cmd {
	if kind == "ctl" {
		args = append([]string{"--endpoints", r.url, "--command-timeout=5m"}, args...)
	}
	if r.ours {
		return r.profiled(exec.CommandContext(r, r.program, append([]string{kind}, args...)...))
	}
	return exec.CommandContext(r, r.program+kind, args...)
}

// until runs a command until done returns, or to its end if done is nil. The row then reports the command's cost, not the server's.
func (r *run) until(command *exec.Cmd, done func()) {
	var complaints bytes.Buffer
	command.Stderr = &complaints
	check(command.Start())
	var most atomic.Int64
	ended := make(chan error, 1)
	go func() {
		for kB := 1; kB > 0; time.Sleep(5 * time.Millisecond) {
			kB = peak(command.Process.Pid)
			most.Store(max(most.Load(), int64(kB)))
		}
	}()
	go func() { ended <- command.Wait() }()
	if done != nil {
		done()
		r.end(command)
	}
	if err := <-ended; err != nil && done == nil {
		panic(fmt.Sprint(err, " ", complaints.String()))
	}
	r.now.command, r.now.peak = true, max(r.now.peak, int(most.Load()))
	r.now.cpu += command.ProcessState.UserTime() + command.ProcessState.SystemTime()
}

// command reads a command's output through a pipe: to its end, or until it has printed so many events.
func (r *run) command(kind string, events int, args ...string) {
	command := r.tool(kind, args...)
	if events == 0 {
		command.Stdout = io.Discard
		r.until(command, nil)
		return
	}
	lines := bufio.NewReader(must(command.StdoutPipe()))
	r.until(command, func() {
		for events > 0 {
			line := must(lines.ReadBytes('\n'))
			events -= bytes.Count(line, []byte("PUT\n")) + bytes.Count(line, []byte(`"kv"`))
		}
	})
}

// during makes the row report what a running process spends on work, not what the server spends.
func (r *run) during(pid int, work func()) {
	resetPeak(pid)
	before := cpuOf(pid)
	work()
	r.now.command, r.now.cpu, r.now.peak = true, cpuOf(pid)-before, peak(pid)
}
