// Rows for the client library.

package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

// library runs each job in a process of its own: library.ts with Holdfast's library, or goClient with etcd's.
func library(r *run) {
	keys, first := n(100000), r.revision()+1
	r.load("k", keys)
	job := func(name string, count int) {
		r.row("library-"+name, func() {
			args := []string{name, r.url, fmt.Sprint(count), fmt.Sprint(keys), fmt.Sprint(first)}
			if r.ours {
				r.until(r.profiled(exec.CommandContext(r, options.Node, append([]string{"library.mjs", options.Library}, args...)...)), nil)
			} else {
				r.until(exec.CommandContext(r, must(os.Executable()), append([]string{"client"}, args...)...), nil)
			}
		})
	}
	job("range", 5)
	job("pages", 5)
	job("watch", 3)
	job("put", n(30000))
	job("get", n(30000))
	job("txn", n(20000))
	job("lock", n(5000))
}

// goClient does what library.ts does.
func goClient(job, url string, count, keys int, first int64) {
	client := must(etcd.New(etcd.Config{Endpoints: []string{url}, Logger: zap.NewNop()}))
	defer client.Close()
	life, text := context.Background(), string(value)
	name := func(dir string, i int) string { return string(key(dir, i)) }
	switch job {
	case "put":
		each(count, 64, func(i int) { must(client.Put(life, name("p", i), text)) })
	case "get":
		each(count, 64, func(i int) { equal(len(must(client.Get(life, name("k", i%keys))).Kvs), 1) })
	case "txn":
		each(count, 64, func(i int) {
			absent := etcd.Compare(etcd.Version(name("t", i)), "=", 0)
			equal(must(client.Txn(life).If(absent).Then(etcd.OpPut(name("t", i), text)).Else(etcd.OpGet(name("t", i))).Commit()).Succeeded, true)
		})
	case "range":
		each(count, 1, func(int) { equal(len(must(client.Get(life, "k/", etcd.WithPrefix())).Kvs), keys) })
	case "pages":
		each(count, 1, func(int) {
			read := 0
			for from, revision, more := "k/", int64(0), true; more; {
				page := must(client.Get(life, from, etcd.WithRange("k0"), etcd.WithLimit(1000), etcd.WithRev(revision)))
				from, revision, more = string(page.Kvs[len(page.Kvs)-1].Key)+"\x00", cmp.Or(revision, page.Header.Revision), page.More
				read += len(page.Kvs)
			}
			equal(read, keys)
		})
	case "watch":
		each(count, 1, func(int) {
			life, end := context.WithCancel(life)
			defer end()
			for batches, left := client.Watch(life, "k/", etcd.WithPrefix(), etcd.WithRev(first)), keys; left > 0; {
				batch := <-batches
				check(batch.Err())
				left -= len(batch.Events)
			}
		})
	case "lock":
		each(16, 16, func(i int) {
			session := must(concurrency.NewSession(client))
			defer session.Close()
			each(count/16, 1, func(int) {
				mutex := concurrency.NewMutex(session, name("lock", i))
				check(mutex.Lock(life))
				check(mutex.Unlock(life))
			})
		})
	default:
		panic("no such job: " + job)
	}
}
