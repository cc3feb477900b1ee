// Rows for puts, transactions, ranges, and the upkeep of a large store.

package main

import (
	"bytes"
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	etcd "go.etcd.io/etcd/client/v3"
)

func transactions(r *run) {
	r.row("put", func() {
		each(n(20000), 64, func(i int) { must(r.kv.Put(r, &pb.PutRequest{Key: key("k", i), Value: value})) })
	})
	r.row("get", func() { r.gets(r, n(20000), "k", n(20000)) })
	r.load("k", n(20000))
	r.row("put-prev", func() {
		each(n(10000), 64, func(i int) { must(r.kv.Put(r, &pb.PutRequest{Key: key("k", i), Value: value, PrevKv: true})) })
	})
	r.row("txn-small", func() { r.creates(n(15000)) })
	r.row("txn-128-puts", func() { r.load("p", n(128000)) })
	r.row("txn-128-gets", func() {
		each(n(1000), 8, func(i int) {
			must(r.kv.Txn(r, &pb.TxnRequest{Success: list(128, func(j int) *pb.RequestOp { return get(&pb.RangeRequest{Key: key("k", (i*128+j)%n(20000))}) })}))
		})
	})
	r.row("txn-128-compares", func() {
		each(n(1000), 8, func(i int) {
			r.succeeds(&pb.TxnRequest{Compare: list(128, func(j int) *pb.Compare { return exists(key("k", (i*128+j)%n(20000)), nil) }), Success: ops(put(key("c", i)))})
		})
	})
	r.row("txn-nested", func() {
		each(n(500), 8, func(i int) {
			r.succeeds(&pb.TxnRequest{Success: list(64, func(j int) *pb.RequestOp {
				return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Compare: []*pb.Compare{exists(key("k", j), nil)}, Success: ops(put(key("n", i*64+j)))}}}
			})})
		})
	})
	r.row("txn-range-compare", func() {
		each(20, 1, func(i int) {
			r.succeeds(&pb.TxnRequest{Compare: []*pb.Compare{exists(prefix("k"))}, Success: ops(put(key("c", i)))})
		})
	})
	if wanted("put-stuck-watcher") {
		life, end := context.WithCancel(r.Context)
		unread := must(pb.NewWatchClient(r.conn).Watch(life))
		from, to := prefix("k")
		check(unread.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: from, RangeEnd: to}}}))
		each(30, 1, func(int) { must(r.kv.Put(r, &pb.PutRequest{Key: key("k", 0), Value: make([]byte, 1<<20)})) })
		r.row("put-stuck-watcher", func() { r.puts(r, n(20000), "k", n(20000)) })
		end()
	}
	r.row("delete-one", func() {
		each(n(10000), 64, func(i int) { must(r.kv.DeleteRange(r, &pb.DeleteRangeRequest{Key: key("k", i)})) })
	})
}

func manyKeys(r *run) {
	keys := n(200000)
	r.step("load", func() { r.load("k", keys) })
	old := r.revision()
	r.load("k", keys/10)
	from, to := prefix("k")
	ranges := func(name string, times int, q *pb.RangeRequest) {
		q.Key, q.RangeEnd = from, to
		r.row(name, func() { each(times, 1, func(int) { equal(int(must(r.kv.Range(r, q)).Count), keys) }) })
	}
	ranges("count", 30, &pb.RangeRequest{CountOnly: true})
	ranges("page-of-one", 30, &pb.RangeRequest{Limit: 1})
	ranges("keys-only", 4, &pb.RangeRequest{KeysOnly: true})
	ranges("range-all", 3, &pb.RangeRequest{})
	r.row("range-stream", func() {
		each(3, 1, func(int) { drain(must(r.kv.RangeStream(r, &pb.RangeRequest{Key: from, RangeEnd: to})).Recv) })
	})
	r.row("range-in-txn", func() {
		each(3, 1, func(int) { r.succeeds(&pb.TxnRequest{Success: ops(get(&pb.RangeRequest{Key: from, RangeEnd: to}))}) })
	})
	ranges("sort-key-desc", 4, &pb.RangeRequest{Limit: 10, SortOrder: pb.RangeRequest_DESCEND})
	ranges("sort-mod", 4, &pb.RangeRequest{Limit: 10, SortOrder: pb.RangeRequest_DESCEND, SortTarget: pb.RangeRequest_MOD})
	ranges("sort-value", 3, &pb.RangeRequest{Limit: 10, SortOrder: pb.RangeRequest_ASCEND, SortTarget: pb.RangeRequest_VALUE})
	ranges("sort-all", 2, &pb.RangeRequest{SortOrder: pb.RangeRequest_DESCEND, SortTarget: pb.RangeRequest_MOD})
	ranges("filter-mod", 4, &pb.RangeRequest{MinModRevision: r.revision()})
	ranges("range-old", 3, &pb.RangeRequest{Revision: old})
	r.row("json-range", func() { r.post("/v3/kv/range", `{"key":%q,"range_end":%q}`, b64(from), b64(to)) })
	r.row("hashkv", func() { each(3, 1, func(int) { must(r.admin.HashKV(r, &pb.HashKVRequest{})) }) })
	r.row("hash", func() { each(3, 1, func(int) { must(r.admin.Hash(r, &pb.HashRequest{})) }) })
	if wanted("snapshot-save", "snapshot-status", "snapshot-restore") {
		r.step("snapshot-save", func() { r.saveSnapshot("data/snapshot") })
	}
	r.row("snapshot-status", func() { r.command("utl", 0, "snapshot", "status", "data/snapshot") })
	r.row("snapshot-restore", func() { r.command("utl", 0, "snapshot", "restore", "data/snapshot", "--data-dir", "data/restored") })
	r.row("defrag", func() { must(r.admin.Defragment(r, &pb.DefragmentRequest{})) })
	if wanted("delete-prefix-prev") {
		r.load("d", keys)
		r.row("delete-prefix-prev", func() { equal(len(must(r.client.Delete(r, "d/", etcd.WithPrefix(), etcd.WithPrevKV())).PrevKvs), keys) })
	}
	if wanted("delete-prefix-watched") {
		r.load("w", keys/2)
		r.row("delete-prefix-watched", func() {
			w := r.stream(r)
			from, to := prefix("w")
			w.create(1, func(int) *pb.WatchCreateRequest { return &pb.WatchCreateRequest{Key: from, RangeEnd: to, PrevKv: true} })
			must(r.client.Delete(r, "w/", etcd.WithPrefix()))
			w.await(&w.events, keys/2)
		})
	}
	if wanted("delete-prefix", "range-deleted") {
		r.step("delete-prefix", func() { equal(int(must(r.client.Delete(r, "k/", etcd.WithPrefix())).Deleted), keys) })
	}
	keys = 0
	ranges("range-deleted", 30, &pb.RangeRequest{Limit: 1})
}

// compactionForSpace overwrites 4 MB of values until more than the quota was written. A client compacts etcd, which has no such mode.
func compactionForSpace(r *run) {
	large := bytes.Repeat(value, 40)
	r.row("compact-for-space", func() {
		each(n(40000), 16, func(i int) {
			written := must(r.kv.Put(r, &pb.PutRequest{Key: key("k", i%1000), Value: large}))
			if !r.ours && i%10000 == 9999 {
				must(r.kv.Compact(r, &pb.CompactionRequest{Revision: written.Header.Revision - 5000}))
			}
		})
	})
}
