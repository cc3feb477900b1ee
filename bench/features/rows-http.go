// Rows for the JSON gateway, the probes and the v2 API.

package main

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func gateway(r *run) {
	r.load("k", 1000)
	r.row("json-put", func() {
		each(n(5000), 32, func(i int) { r.post("/v3/kv/put", `{"key":%q,"value":%q}`, b64(key("k", i)), b64(value)) })
	})
	r.row("json-get", func() { each(n(5000), 32, func(i int) { r.post("/v3/kv/range", `{"key":%q}`, b64(key("k", i%1000))) }) })
	r.row("json-txn", func() {
		each(n(300), 4, func(i int) {
			r.post("/v3/kv/txn", `{"success":[%s]}`, strings.Join(list(128, func(j int) string {
				return fmt.Sprintf(`{"request_put":{"key":%q,"value":%q}}`, b64(key("t", j)), b64(value))
			}), ","))
		})
	})
	large := b64(bytes.Repeat(value, 10000))
	r.post("/v3/kv/put", `{"key":"bGFyZ2U=","value":"%s"}`, large)
	r.row("json-put-large", func() { each(n(40), 2, func(int) { r.post("/v3/kv/put", `{"key":"bGFyZ2U=","value":"%s"}`, large) }) })
	r.row("json-get-large", func() { each(n(60), 2, func(int) { r.post("/v3/kv/range", `{"key":"bGFyZ2U="}`) }) })
	r.row("json-connect", func() { r.connects(n(3000), "POST", "/v3/kv/range", `{"key":"Zm9v"}`) })
	from, to := prefix("w")
	r.row("json-watch", func() {
		r.jsonWatch(n(8000), func() { r.puts(r, n(8000), "w", 1000) }, `{"key":%q,"range_end":%q}`, b64(from), b64(to))
	})
	r.row("json-watchers", func() {
		var opened atomic.Int64
		each(n(500), n(500), func(int) {
			r.jsonWatch(50, func() {
				if int(opened.Add(1)) == n(500) {
					each(50, 1, func(int) { r.puts(r, 1, "x", 1) })
				}
			}, `{"key":%q}`, b64(key("x", 0)))
		})
	})
	r.row("metrics", func() { each(n(200), 1, func(int) { r.call("GET", "/metrics", "") }) })
	r.row("metrics-gzip", func() { each(n(200), 1, func(int) { r.call("GET", "/metrics", "", "Accept-Encoding", "gzip") }) })
	r.row("health", func() { each(n(3000), 4, func(int) { r.call("GET", "/health", "") }) })
	r.row("readyz", func() { each(n(3000), 4, func(int) { r.call("GET", "/readyz", "") }) })
	r.row("status", func() { each(n(5000), 8, func(int) { must(r.admin.Status(r, &pb.StatusRequest{})) }) })
	r.row("member-list", func() { each(n(5000), 8, func(int) { must(r.client.MemberList(r)) }) })
}

func v2(r *run) {
	keys, form := n(20000), []string{"Content-Type", "application/x-www-form-urlencoded"}
	set := func(key []byte, more string) {
		r.call("PUT", "/v2/keys/"+string(key), "value="+string(value)+more, form...)
	}
	r.step("v2-set", func() { each(keys, 64, func(i int) { set(key("k", i), "") }) })
	r.row("v2-get", func() { each(n(10000), 32, func(i int) { r.call("GET", "/v2/keys/"+string(key("k", i)), "") }) })
	r.row("v2-list", func() { each(20, 1, func(int) { r.call("GET", "/v2/keys/k?recursive=true&sorted=true", "") }) })
	r.row("v2-queue", func() { each(n(5000), 32, func(int) { r.call("POST", "/v2/keys/queue", "value=job", form...) }) })
	r.row("v2-wait", func() {
		each(5, 1, func(int) {
			waits := make([]io.ReadCloser, n(500))
			each(len(waits), 32, func(i int) { waits[i] = r.open("GET", "/v2/keys/w?wait=true&recursive=true", "") })
			set(key("w", 0), "")
			each(len(waits), 1, func(i int) { must(io.Copy(io.Discard, waits[i])); waits[i].Close() })
		})
	})
	r.row("v2-expire", func() {
		each(n(5000), 64, func(i int) { set(key("e", i), "&ttl=1") })
		for bytes.Contains(must(io.ReadAll(r.open("GET", "/v2/keys/e", ""))), []byte("nodes")) {
			time.Sleep(500 * time.Millisecond)
		}
	})
	r.row("v2-delete-dir", func() { r.call("DELETE", "/v2/keys/k?recursive=true", "") })
	if wanted("v2-password") {
		set(key("k", 0), "")
		if r.ours {
			r.enableAuth()
		} else {
			r.call("PUT", "/v2/auth/users/root", `{"user":"root","password":"secret"}`)
			r.call("PUT", "/v2/auth/enable", "")
		}
		r.row("v2-password", func() {
			each(n(20), 2, func(int) {
				r.call("GET", "/v2/keys/k/00000000", "", "Authorization", "Basic "+b64([]byte("root:secret")))
			})
		})
	}
}
