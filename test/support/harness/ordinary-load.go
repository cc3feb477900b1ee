// The load of bench/latency.ts: etcd's own client sends puts and linearizable gets at fixed times,
// to each member in turn, and watches on each. The arguments are the members' URLs. At the end it
// prints "KIND ROLE MILLISECONDS START" for each sample, with START in Unix microseconds, so that a
// slow request can be found in a profile.
package main

import (
	"context"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	// Not a divisor of the heartbeat interval, so that requests meet every phase of the timers.
	period     = 10100 * time.Microsecond
	warmUpPuts = 100
)

type member struct {
	client *etcd.Client
	role   string
}

var (
	began   = time.Now()
	lock    sync.Mutex
	samples strings.Builder
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (m member) record(kind string, sent time.Duration) {
	took := time.Since(began) - sent
	lock.Lock()
	defer lock.Unlock()
	fmt.Fprintln(&samples, kind, m.role, took.Seconds()*1000, began.Add(sent).UnixMicro())
}

func connect(url string, files transport.TLSInfo) member {
	config := etcd.Config{Endpoints: []string{url}, Logger: zap.NewNop()}
	if !files.Empty() {
		config.TLS = must(files.ClientConfig())
	}
	m := member{must(etcd.New(config)), "follower"}
	for range warmUpPuts {
		must(m.client.Put(context.Background(), "warm", ""))
	}
	if status := must(m.client.Status(context.Background(), url)); status.Leader == status.Header.MemberId {
		m.role = "leader"
	}
	responses := m.client.Watch(context.Background(), "k")
	go func() {
		for response := range responses {
			for _, event := range response.Events {
				m.record("event", time.Duration(must(strconv.Atoi(string(event.Kv.Value)))))
			}
		}
		panic("the watch on " + url + " has ended")
	}()
	return m
}

func (m member) call(i int) {
	sent := time.Since(began)
	if i%2 == 0 {
		must(m.client.Put(context.Background(), "k", fmt.Sprintf("%0400d", sent)))
		m.record("put", sent)
	} else {
		must(m.client.Get(context.Background(), "k"))
		m.record("get", sent)
	}
}

// Sends the same requests without pauses, one at a time to each member.
func hurry(members []member, count int) {
	var calls sync.WaitGroup
	for _, m := range members {
		calls.Go(func() {
			for i := range count / len(members) {
				m.call(i)
			}
		})
	}
	calls.Wait()
}

func send(members []member, length time.Duration) {
	var calls sync.WaitGroup
	start := time.Now()
	for i := range int(length / period) {
		m := members[i%len(members)]
		calls.Go(func() { m.call(i) })
		time.Sleep(time.Until(start.Add(time.Duration(i+1) * period)))
	}
	calls.Wait()
}

func main() {
	var files transport.TLSInfo
	flag.StringVar(&files.TrustedCAFile, "caFile", "", "the CA's certificate")
	flag.StringVar(&files.CertFile, "certFile", "", "the client's certificate")
	flag.StringVar(&files.KeyFile, "keyFile", "", "the client's key")
	length := flag.Duration("for", time.Second, "how long to send requests")
	count := flag.Int("hurry", 0, "send this many requests without pauses instead, and print nothing")
	flag.Parse()
	var members []member
	for _, url := range flag.Args() {
		members = append(members, connect(url, files))
	}
	if *count > 0 {
		hurry(members, *count)
		return
	}
	send(members, *length)
	lock.Lock()
	fmt.Print(samples.String())
}
