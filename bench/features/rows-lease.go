// Rows for leases, locks and elections.

package main

import (
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	election "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
)

func leases(r *run) {
	count := n(50000)
	if wanted("lease-grant", "lease-attach", "lease-renew", "lease-renew-once", "lease-ttl", "lease-list", "lease-restart", "lease-revoke") {
		r.step("lease-grant", func() { r.grant(1, count, 3600) })
	}
	r.row("lease-attach", func() {
		each(count/4, 256, func(i int) { must(r.kv.Put(r, &pb.PutRequest{Key: key("l", i), Value: value, Lease: int64(i + 1)})) })
	})
	r.row("lease-renew", func() { r.renew(count, 2*count) })
	r.row("lease-renew-once", func() { each(count/5, 64, func(i int) { must(r.client.KeepAliveOnce(r, etcd.LeaseID(i+1))) }) })
	r.row("lease-ttl", func() {
		each(count/4, 64, func(i int) {
			must(r.lease.LeaseTimeToLive(r, &pb.LeaseTimeToLiveRequest{ID: int64(i + 1), Keys: true}))
		})
	})
	r.row("lease-list", func() {
		each(10, 1, func(int) { equal(len(must(r.lease.LeaseLeases(r, &pb.LeaseLeasesRequest{})).Leases), count) })
	})
	r.row("lease-restart", func() { r.stop(0, syscall.SIGTERM); r.start(0); r.ready() })
	r.row("lease-revoke", func() {
		each(count/20, 256, func(i int) { must(r.lease.LeaseRevoke(r, &pb.LeaseRevokeRequest{ID: int64(i + 1)})) })
	})
	r.row("lease-expire", func() { // With their grants. etcd revokes only 1 000 a second.
		w := r.stream(r)
		from, to := prefix("e")
		w.create(1, func(int) *pb.WatchCreateRequest { return &pb.WatchCreateRequest{Key: from, RangeEnd: to} })
		each(count/10, 256, func(i int) {
			must(r.kv.Put(r, &pb.PutRequest{Key: key("e", i), Lease: must(r.lease.LeaseGrant(r, &pb.LeaseGrantRequest{TTL: 3})).ID}))
		})
		w.await(&w.events, count/10*2)
	})
	if wanted("big-lease-keys", "big-lease-revoke") {
		r.grant(1<<40, 1, 3600)
		r.loadLeased("b", n(100000), 1<<40)
	}
	r.row("big-lease-keys", func() {
		each(10, 1, func(int) {
			equal(len(must(r.lease.LeaseTimeToLive(r, &pb.LeaseTimeToLiveRequest{ID: 1 << 40, Keys: true})).Keys), n(100000))
		})
	})
	r.row("big-lease-revoke", func() { must(r.lease.LeaseRevoke(r, &pb.LeaseRevokeRequest{ID: 1 << 40})) })
}

func locks(r *run) {
	waiters := n(500)
	r.grant(1, max(waiters, 16), 3600)
	r.row("lock-free", func() {
		each(16, 16, func(i int) { each(n(200), 1, func(int) { r.lockOnce(key("free", i), i+1) }) })
	})
	// All contenders queue behind a first key, which is then deleted.
	queue := func(name string, contend func(i int)) {
		r.row(name, func() {
			must(r.client.Put(r, name+"/0", ""))
			each(waiters+1, waiters+1, func(i int) {
				if i > 0 {
					contend(i)
					return
				}
				for int(must(r.client.Get(r, name+"/", etcd.WithPrefix(), etcd.WithCountOnly())).Count) <= waiters {
					time.Sleep(50 * time.Millisecond)
				}
				must(r.client.Delete(r, name+"/0"))
			})
		})
	}
	queue("lock-waiters", func(i int) { r.lockOnce([]byte("lock-waiters"), i) })
	queue("mutex-waiters", func(i int) {
		session := must(concurrency.NewSession(r.client, concurrency.WithLease(etcd.LeaseID(i))))
		defer session.Orphan()
		mutex := concurrency.NewMutex(session, "mutex-waiters")
		check(mutex.Lock(r))
		check(mutex.Unlock(r))
	})
	elections := election.NewElectionClient(r.conn)
	queue("campaign-waiters", func(i int) {
		won := must(elections.Campaign(r, &election.CampaignRequest{Name: []byte("campaign-waiters"), Lease: int64(i), Value: value}))
		must(elections.Resign(r, &election.ResignRequest{Leader: won.Leader}))
	})
	r.row("observe", func() {
		won := must(elections.Campaign(r, &election.CampaignRequest{Name: []byte("observed"), Lease: 1}))
		observers := list(waiters, func(int) election.Election_ObserveClient {
			return must(elections.Observe(r, &election.LeaderRequest{Name: []byte("observed")}))
		})
		each(waiters, 1, func(i int) { must(observers[i].Recv()) })
		each(100, 1, func(round int) {
			must(elections.Proclaim(r, &election.ProclaimRequest{Leader: won.Leader, Value: key("v", round)}))
			each(waiters, 1, func(i int) { must(observers[i].Recv()) })
		})
	})
}
