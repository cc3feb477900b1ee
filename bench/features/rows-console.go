// Rows for the console's server.

package main

import (
	"bufio"
	"encoding/json"
	"os/exec"
	"strings"

	etcd "go.etcd.io/etcd/client/v3"
)

type fields = map[string]any

// console measures the console's process, against the etcdctl command that reads the same data.
func console(r *run) {
	keys := n(100000)
	r.load("k", keys)
	url, server := r.address(0, consolePort), (*exec.Cmd)(nil)
	call := func(name string, request fields) (response fields) {
		body := r.open("POST", url+"/api/"+name, string(must(json.Marshal(request))), "Origin", url)
		defer body.Close()
		check(json.NewDecoder(body).Decode(&response))
		return
	}
	if r.ours {
		server = r.tool("console", "--endpoints", r.url, "--listen", strings.TrimPrefix(url, "http://"), "--allow-writes")
		output := bufio.NewReader(must(server.StdoutPipe()))
		check(server.Start())
		defer func() { r.end(server); server.Wait() }()
		must(output.ReadString('\n'))
		call("cluster", fields{})
	}
	row := func(name string, ours func(), etcdctl ...string) {
		measure := r.row
		if etcdctl == nil {
			measure = r.ourRow
		}
		measure(name, func() {
			if r.ours {
				r.during(server.Process.Pid, ours)
			} else {
				r.command("ctl", 0, etcdctl...)
			}
		})
	}
	// scan repeats a call, as the browser does, until it has covered the prefix.
	scan := func(name string, request fields, count func(response fields) any) {
		seen := 0
		for request["prefix"], request["from"], request["revision"] = "k/", "", 0; request["from"] != nil; {
			response := call(name, request)
			request["from"] = response["next"]
			seen += int(count(response).(float64))
		}
		equal(seen, keys)
	}
	row("console-list", func() {
		equal(len(call("list", fields{"prefix": "k/", "from": "", "limit": 500, "revision": 0})["entries"].([]any)), min(keys, 500))
	}, "get", "--prefix", "k/", "--keys-only", "--limit=500")
	row("console-search", func() {
		scan("search", fields{"contains": "absent"}, func(response fields) any { return response["searched"] })
	}, "get", "--prefix", "k/", "--keys-only")
	row("console-usage", func() {
		scan("usage", fields{"sort": "bytes", "limit": 100}, func(response fields) any { return response["total"].(fields)["keys"] })
	}, "get", "--prefix", "k/")
	if wanted("console-leases") {
		r.grant(1, n(5000), 3600)
	}
	row("console-leases", func() { equal(call("leases", fields{"page": 0})["total"], any(float64(n(5000)))) })
	if wanted("console-changes") {
		r.puts(r, 2000, "c", 2000)
	}
	row("console-changes", func() {
		request := fields{"prefix": "c/", "last": 0, "width": 0}
		for shown := 0; shown < 2000; {
			response := call("changes", request)
			shown += len(response["changes"].([]any))
			if next, ok := response["next"].(fields); ok {
				request = next
				request["prefix"] = "c/"
			} else {
				equal(shown, 2000)
			}
		}
	})
	if wanted("console-undo") {
		r.load("u", min(keys/10, 50000)) // The console refuses a much larger undo.
		deleted := must(r.client.Delete(r, "u/", etcd.WithPrefix()))
		row("console-undo", func() {
			request := fields{"prefix": "u/", "toRevision": deleted.Header.Revision - 1, "isOnlyDeleted": false}
			preview := call("undoPreview", request)
			request["keepAfter"], request["history"] = preview["revision"], preview["history"]
			call("undo", request)
			equal(r.count("u"), int(deleted.Deleted))
		})
	}
}
