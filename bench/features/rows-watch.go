// Rows for watches, and for a long history.

package main

import (
	"bytes"
	"context"
	"syscall"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func history(r *run) {
	revisions, first := n(200000), r.revision()+1
	each(revisions, 512, func(i int) { must(r.kv.Put(r, &pb.PutRequest{Key: key("k", i%1000), Value: value})) })
	must(r.kv.Put(r, &pb.PutRequest{Key: key("rare", 0)}))
	from, to := prefix("k")
	r.row("get-old", func() {
		each(n(10000), 64, func(i int) {
			must(r.kv.Range(r, &pb.RangeRequest{Key: key("k", i%1000), Revision: first + int64(i*7919%revisions)}))
		})
	})
	catchUp := func(name string, watches, events int, q func(int) *pb.WatchCreateRequest) {
		r.row(name, func() { w := r.stream(r); w.create(watches, q); w.await(&w.events, events) })
	}
	// Only the last quarter: etcd needs 37 s of CPU time for all 200 000.
	catchUp("catch-up", 1, revisions/4, func(int) *pb.WatchCreateRequest {
		return &pb.WatchCreateRequest{Key: from, RangeEnd: to, StartRevision: first + int64(revisions/4*3)}
	})
	catchUp("catch-up-prev", 1, revisions/8, func(int) *pb.WatchCreateRequest {
		return &pb.WatchCreateRequest{Key: from, RangeEnd: to, StartRevision: first + int64(revisions/8*7), PrevKv: true}
	})
	catchUp("catch-up-rare", 1, 1, func(int) *pb.WatchCreateRequest {
		return &pb.WatchCreateRequest{Key: key("rare", 0), StartRevision: first}
	})
	catchUp("catch-up-many", 500, revisions/2, func(i int) *pb.WatchCreateRequest {
		return &pb.WatchCreateRequest{Key: key("k", i), StartRevision: first}
	})
	// Clients that reconnect: each watch is 5 000 revisions behind, and has missed five events.
	each(5, 1, func(int) { r.puts(r, 1000, "k", 1000) })
	recent := r.revision() - 4999
	catchUp("resume-keys", n(20000), 5*n(20000), func(i int) *pb.WatchCreateRequest {
		return &pb.WatchCreateRequest{Key: key("k", i%1000), StartRevision: recent}
	})
	catchUp("resume-prefixes", n(5000), 5*n(5000), func(i int) *pb.WatchCreateRequest {
		return &pb.WatchCreateRequest{Key: key("k", i%1000), RangeEnd: key(string(key("k", i%1000)), i), StartRevision: recent}
	})
	catchUp("resume-same-key", n(10000), 5*n(10000), func(int) *pb.WatchCreateRequest {
		return &pb.WatchCreateRequest{Key: key("k", 0), StartRevision: recent}
	})
	r.row("catch-up-json", func() {
		r.jsonWatch(revisions/8, func() {}, `{"key":%q,"range_end":%q,"start_revision":%d}`, b64(from), b64(to), first+int64(revisions/8*7))
	})
	if wanted("restart-kill") {
		each(n(9000), 512, func(i int) { must(r.kv.Put(r, &pb.PutRequest{Key: key("k", i%1000), Value: value})) })
		r.stop(0, syscall.SIGKILL)
		r.row("restart-kill", func() { r.start(0); r.ready() })
	}
	if wanted("restart-term", "compact") {
		each(4, 1, func(int) { r.load("big", n(200000)) })
	}
	r.row("restart-term", func() { r.stop(0, syscall.SIGTERM); r.start(0); r.ready() })
	if wanted("compact", "compact-often") {
		r.step("compact", func() { must(r.kv.Compact(r, &pb.CompactionRequest{Revision: r.revision(), Physical: true})) })
	}
	r.row("compact-often", func() {
		each(2, 1, func(i int) {
			must(r.kv.Compact(r, &pb.CompactionRequest{Revision: must(r.kv.Put(r, &pb.PutRequest{Key: key("k", i)})).Header.Revision, Physical: true}))
		})
	})
}

func watches(r *run) {
	family := func(name string, watches, puts, events int, q func(int) *pb.WatchCreateRequest, written func(int) []byte) {
		if !wanted(name+"-create", name+"-events", name+"-progress", name+"-cancel") {
			return
		}
		w := r.stream(r.Context)
		r.step(name+"-create", func() { w.create(watches, q) })
		r.row(name+"-events", func() {
			each(puts, 1+puts/200, func(i int) { must(r.kv.Put(r, &pb.PutRequest{Key: written(i), Value: value})) })
			w.await(&w.events, events)
		})
		if name == "distinct" {
			r.row("distinct-progress", func() {
				each(200, 1, func(i int) {
					check(w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}))
					w.await(&w.progress, i+1)
				})
			})
		}
		r.step(name+"-cancel", func() {
			each(watches, 1, func(i int) { w.cancel(i) })
			w.await(&w.canceled, watches)
		})
	}
	family("same-key", n(10000), 20, 20*n(10000), func(int) *pb.WatchCreateRequest { return &pb.WatchCreateRequest{Key: key("s", 0)} }, func(int) []byte { return key("s", 0) })
	family("distinct", n(50000), 10000, 10000, func(i int) *pb.WatchCreateRequest { return &pb.WatchCreateRequest{Key: key("d", i)} }, func(i int) []byte { return key("d", i%n(50000)) })
	family("prefixes", n(20000), 10000, 10000, func(i int) *pb.WatchCreateRequest {
		from, to := prefix(string(key("p", i*7919%n(20000))))
		return &pb.WatchCreateRequest{Key: from, RangeEnd: to}
	}, func(i int) []byte { return key(string(key("p", i%n(20000))), 0) })
	if wanted("streams-create", "streams-events") {
		streams, end := make([]*stream, n(5000)), func() {}
		var life context.Context
		life, end = context.WithCancel(r.Context)
		r.step("streams-create", func() {
			each(len(streams), 64, func(i int) {
				streams[i] = r.stream(life)
				streams[i].create(1, func(int) *pb.WatchCreateRequest { return &pb.WatchCreateRequest{Key: key("t", 0)} })
			})
		})
		r.row("streams-events", func() {
			each(20, 1, func(int) { must(r.kv.Put(r, &pb.PutRequest{Key: key("t", 0), Value: value})) })
			each(len(streams), 1, func(i int) { streams[i].await(&streams[i].events, 20) })
		})
		end()
	}
	r.row("watch-prev", func() {
		w := r.stream(r)
		from, to := prefix("v")
		w.create(10, func(int) *pb.WatchCreateRequest { return &pb.WatchCreateRequest{Key: from, RangeEnd: to, PrevKv: true} })
		each(n(8000), 64, func(i int) { must(r.kv.Put(r, &pb.PutRequest{Key: key("v", i%500), Value: bytes.Repeat(value, 10)})) })
		w.await(&w.events, 10*n(8000))
	})
	r.row("watch-churn", func() {
		each(n(8000), 32, func(i int) {
			life, end := context.WithCancel(r)
			defer end()
			r.stream(life).create(1, func(int) *pb.WatchCreateRequest { return &pb.WatchCreateRequest{Key: key("c", i)} })
		})
	})
}
