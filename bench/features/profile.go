// CPU profiles of Holdfast, for --profile.

package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

func (r *run) isProfiled() bool { return r.ours && options.Profile != "" }

// saveProfile writes the member's next seconds to ROW.pb.gz, for "go tool pprof".
func (r *run) saveProfile(row string) {
	failure := attempt(func() {
		q := must(http.NewRequest("GET", fmt.Sprint(r.url, "/debug/pprof/profile?force=1&seconds=", options.ProfileSeconds), nil))
		q.SetBasicAuth("root", "secret")
		answer := must(r.http.Do(q))
		defer answer.Body.Close()
		equal(answer.StatusCode, http.StatusOK)
		check(os.WriteFile(filepath.Join(options.Profile, row+".pb.gz"), must(io.ReadAll(answer.Body)), 0o644))
	})
	if failure != "" {
		fmt.Fprintf(os.Stderr, "no profile of the member for %s: %s\n", row, failure)
	}
}

// profiled makes a Node.js process write a .cpuprofile file as it ends.
func (r *run) profiled(command *exec.Cmd) *exec.Cmd {
	if r.isProfiled() {
		command.Env = append(os.Environ(), fmt.Sprintf("NODE_OPTIONS=--cpu-prof --cpu-prof-interval=250 --cpu-prof-dir=%q", options.Profile))
	}
	return command
}

// end kills a command, unless it has a profile to write.
func (r *run) end(command *exec.Cmd) {
	if r.isProfiled() {
		command.Process.Signal(os.Interrupt)
		time.AfterFunc(5*time.Second, func() { command.Process.Kill() })
	} else {
		command.Process.Kill()
	}
}
