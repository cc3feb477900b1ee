// Rows for ctl, utl and disaster.

package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	etcd "go.etcd.io/etcd/client/v3"
)

func commands(r *run) {
	keys := n(100000)
	first := r.revision() + 1
	r.load("k", keys)
	r.row("ctl-get-one", func() { each(10, 1, func(int) { r.command("ctl", 0, "get", "k/00000001") }) })
	for _, form := range []string{"simple", "keys --keys-only", "hex --hex", "json -wjson", "fields -wfields", "protobuf -wprotobuf"} {
		words := strings.Fields(form)
		r.row("ctl-get-"+words[0], func() { r.command("ctl", 0, append([]string{"get", "--prefix", "k/"}, words[1:]...)...) })
	}
	r.row("ctl-watch", func() { r.command("ctl", keys, "watch", "--prefix", "k/", fmt.Sprint("--rev=", first)) })
	r.row("ctl-watch-json", func() { r.command("ctl", keys, "watch", "--prefix", "k/", fmt.Sprint("--rev=", first), "-wjson") })
	mirror := func(count int, args ...string) {
		events := r.client.Watch(r, "copy/", etcd.WithPrefix(), etcd.WithRev(r.revision()+1))
		r.until(r.tool("ctl", append([]string{"make-mirror", "--prefix=m/", "--dest-prefix=copy/", r.url}, args...)...), func() {
			for count > 0 && r.Err() == nil {
				count -= len((<-events).Events)
			}
		})
	}
	first = r.revision() + 1
	each(n(2000), 64, func(i int) { must(r.kv.Put(r, &pb.PutRequest{Key: key("m", i), Value: value})) })
	r.row("ctl-mirror", func() { mirror(n(2000)) })
	r.row("ctl-mirror-updates", func() { mirror(n(2000), fmt.Sprint("--rev=", first)) })
	r.row("ctl-del-prev", func() { r.command("ctl", 0, "del", "--prefix", "k/", "--prev-kv") })
}

func smallCommands(r *run) {
	withInput := func(input []byte, args ...string) {
		command := r.tool("ctl", args...)
		command.Stdin, command.Stdout = bytes.NewReader(input), io.Discard
		r.until(command, nil)
	}
	r.row("ctl-put-stdin", func() { each(5, 1, func(int) { withInput(bytes.Repeat(value, 10000), "put", "large") }) })
	r.row("ctl-txn", func() {
		puts := list(128, func(i int) string { return fmt.Sprintf("put %s %s\n", key("t", i), value) })
		each(5, 1, func(int) { withInput([]byte("version(\"absent\") = \"0\"\n\n"+strings.Join(puts, "")+"\n\n"), "txn") })
	})
	if wanted("ctl-lease-list") {
		r.grant(2, n(50000), 3600)
		r.row("ctl-lease-list", func() { r.command("ctl", 0, "lease", "list") })
	}
	if wanted("ctl-lease-keys") {
		r.grant(1, 1, 3600)
		r.loadLeased("k", n(100000), 1)
		r.row("ctl-lease-keys", func() { r.command("ctl", 0, "lease", "timetolive", "1", "--keys") })
	}
}

func storeCommands(r *run) {
	keys := n(200000)
	r.load("k", keys)
	r.row("ctl-snapshot-save", func() { r.command("ctl", 0, "snapshot", "save", "data/saved") })
	if wanted("utl-hashkv", "utl-defrag") {
		r.stop(0, syscall.SIGTERM)
		store := "data/m0/member/snap/db"
		if r.ours {
			store = "data/m0"
		}
		r.row("utl-hashkv", func() { r.command("utl", 0, "hashkv", store) })
		r.row("utl-defrag", func() { r.command("utl", 0, "defrag", "--data-dir", "data/m0") })
		r.start(0)
		r.ready()
	}
	if wanted("ctl-undo") {
		r.load("u", keys/10)
		before := must(r.client.Delete(r, "u/", etcd.WithPrefix())).Header.Revision - 1
		r.ourRow("ctl-undo", func() {
			r.command("ctl", 0, "undo", "u/", fmt.Sprint("--to-revision=", before), "--yes")
			equal(r.count("u"), keys/10)
		})
	}
	if wanted("disaster-restore") {
		r.saveSnapshot("data/snapshot")
		must(r.client.Delete(r, "k/", etcd.WithPrefix()))
		r.row("disaster-restore", func() {
			if r.ours {
				r.command("disaster", 0, "restore", "data/m0", "--from", "data/snapshot", "--yes")
			} else {
				r.stop(0, syscall.SIGTERM)
				check(os.Rename("data/m0", "data/old"))
				peer := r.address(0, peerPort)
				r.command("utl", 0, "snapshot", "restore", "data/snapshot", "--data-dir", "data/m0",
					"--name", "m0", "--initial-cluster", "m0="+peer, "--initial-advertise-peer-urls", peer)
				r.start(0)
			}
			r.ready()
			equal(r.count("k"), keys)
			r.now.command = false // The server's time counts too.
		})
	}
}
