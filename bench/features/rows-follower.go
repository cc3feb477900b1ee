// Rows whose client uses a follower of three members.

package main

import (
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func follower(r *run) {
	r.row("follower-txn", func() { r.creates(n(8000)) })
	r.step("follower-grant", func() { r.grant(1, n(10000), 3600) })
	r.row("follower-renew", func() { r.renew(n(10000), n(6000)) })
	r.row("follower-ttl", func() {
		each(n(5000), 64, func(i int) { must(r.lease.LeaseTimeToLive(r, &pb.LeaseTimeToLiveRequest{ID: int64(i + 1)})) })
	})
	r.row("follower-lock", func() { each(16, 16, func(i int) { each(n(60), 1, func(int) { r.lockOnce(key("free", i), i+1) }) }) })
	if wanted("follower-catch-up") {
		other := 3 - r.at - r.leader
		r.stop(other, syscall.SIGTERM)
		r.load("k", n(200000))
		r.row("follower-catch-up", func() {
			r.start(other)
			client := r.dial(r.address(other, clientPort))
			defer client.Close()
			for want := r.revision(); r.Err() == nil; time.Sleep(20 * time.Millisecond) {
				if status, err := client.Status(r, r.address(other, clientPort)); err == nil && status.Header.Revision >= want {
					return
				}
			}
		})
	}
}
