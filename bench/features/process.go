// The CPU time and memory of a process. Linux only.

package main

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// cpuOf reads the CPU clock of a process, and adds the time of its ended children, which /proc has in ticks of 10 ms.
func cpuOf(pid int) time.Duration {
	var now unix.Timespec
	check(unix.ClockGettime(int32(^pid<<3|2), &now)) // The ID that clock_getcpuclockid(3) returns.
	sum := time.Duration(now.Nano())
	stat := must(os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)))
	for _, ticks := range strings.Fields(string(stat[bytes.LastIndexByte(stat, ')'):]))[14:16] {
		sum += time.Duration(must(strconv.Atoi(ticks))) * 10 * time.Millisecond
	}
	return sum
}

func resetPeak(pid int) {
	check(os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0))
}

// peak is the highest resident memory of a process, or 0 if it has ended.
func peak(pid int) (kB int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	fmt.Sscan(rest, &kB)
	return
}
