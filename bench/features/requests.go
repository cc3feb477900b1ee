// gRPC requests that several rows make.

package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	etcd "go.etcd.io/etcd/client/v3"
	lock "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

var value = []byte(strings.Repeat("0123456789", 10))

func key(dir string, i int) []byte { return fmt.Appendf(nil, "%s/%08d", dir, i) }

func prefix(dir string) ([]byte, []byte) { return []byte(dir + "/"), []byte(dir + "0") }

func ops(all ...*pb.RequestOp) []*pb.RequestOp { return all }

func put(key []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: value}}}
}

func get(q *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: q}}
}

func exists(key, end []byte) *pb.Compare {
	return &pb.Compare{Key: key, RangeEnd: end, Target: pb.Compare_MOD, Result: pb.Compare_GREATER, TargetUnion: &pb.Compare_ModRevision{}}
}

func (r *run) succeeds(q *pb.TxnRequest) { equal(must(r.kv.Txn(r, q)).Succeeded, true) }

func (r *run) revision() int64 {
	return must(r.kv.Range(r, &pb.RangeRequest{Key: value})).Header.Revision
}

func (r *run) count(dir string) int {
	return int(must(r.client.Get(r, dir+"/", etcd.WithPrefix(), etcd.WithCountOnly())).Count)
}

func (r *run) saveSnapshot(path string) {
	file := must(os.Create(path))
	defer file.Close()
	must(io.Copy(file, must(r.client.Snapshot(r))))
}

// load writes so many keys under dir/, 128 in each transaction. Their values are not in key order.
func (r *run) load(dir string, keys int) { r.loadLeased(dir, keys, 0) }

func (r *run) loadLeased(dir string, keys int, lease int64) {
	each((keys+127)/128, 8, func(i int) {
		r.succeeds(&pb.TxnRequest{Success: list(min(128, keys-i*128), func(j int) *pb.RequestOp {
			op := put(key(dir, i*128+j))
			op.GetRequestPut().Lease, op.GetRequestPut().Value = lease, fmt.Appendf(nil, "%08d%s", (i*128+j)*7919%keys, value[8:])
			return op
		})})
	})
}

func (r *run) gets(as context.Context, count int, dir string, keys int) {
	each(count, 64, func(i int) { must(r.kv.Range(as, &pb.RangeRequest{Key: key(dir, i%keys)})) })
}

func (r *run) puts(as context.Context, count int, dir string, keys int) {
	each(count, 64, func(i int) { must(r.kv.Put(as, &pb.PutRequest{Key: key(dir, i%keys), Value: value})) })
}

// creates makes keys as kube-apiserver does, with a transaction that checks their absence.
func (r *run) creates(count int) {
	each(count, 64, func(i int) {
		absent := &pb.Compare{Key: key("t", i), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{}}
		r.succeeds(&pb.TxnRequest{Compare: []*pb.Compare{absent}, Success: ops(put(key("t", i))), Failure: ops(get(&pb.RangeRequest{Key: key("t", i)}))})
	})
}

func (r *run) grant(first, count int, ttl int64) {
	each(count, 256, func(i int) { must(r.lease.LeaseGrant(r, &pb.LeaseGrantRequest{ID: int64(first + i), TTL: ttl})) })
}

// renew sends count renewals for the leases 1 to leases on one stream, without waiting in between.
func (r *run) renew(leases, count int) {
	s := must(r.lease.LeaseKeepAlive(r))
	go func() {
		for i := range count {
			s.Send(&pb.LeaseKeepAliveRequest{ID: int64(i%leases + 1)})
		}
	}()
	each(count, 1, func(int) { equal(must(s.Recv()).TTL, 3600) })
}

func (r *run) lockOnce(name []byte, lease int) {
	locks := lock.NewLockClient(r.conn)
	must(locks.Unlock(r, &lock.UnlockRequest{Key: must(locks.Lock(r, &lock.LockRequest{Name: name, Lease: int64(lease)})).Key}))
}
