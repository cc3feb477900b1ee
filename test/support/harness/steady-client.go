// A steady load from etcd's own Go client, with kube-apiserver's keepalive settings: puts and
// linearizable gets at fixed times, and watches that require a leader. It prints "ready", runs
// until it reads a line, and then prints one JSON object. steady-client.ts describes that.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

const (
	key        = "/steady/key"
	streams    = 6
	ttlSeconds = 10
	spacing    = 10 * time.Millisecond
	interval   = 500 * time.Millisecond
)

var (
	endpoints = flag.String("endpoints", "", "URLs, separated by commas")
	caFile    = flag.String("cacert", "", "turns TLS on")
	certFile  = flag.String("cert", "", "")
	keyFile   = flag.String("key", "", "")
	user      = flag.String("user", "", "NAME:PASSWORD")
	hasLocks  = flag.Bool("locks", false, "hold locks, each with a waiter")
	flood     = flag.Int("flood", 0, "further callers, which never pause")
	keepalive = flag.Duration("keepalive-timeout", 10*time.Second, "")
	ctx       = context.Background()

	mutex  sync.Mutex
	result struct {
		Requests   int              `json:"requests"`
		Slow       int              `json:"slow"`
		Failures   map[string]int   `json:"failures"`
		WatchGapMs int64            `json:"watchGapMs"`
		LostLocks  *int             `json:"lostLocks,omitempty"`
		LockErrors []string         `json:"lockErrors,omitempty"`
		Timeline   []map[string]int `json:"timeline"`
	}
	lastEvents [streams]time.Time
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func connect() *etcd.Client {
	config := etcd.Config{Endpoints: strings.Split(*endpoints, ","), Logger: zap.NewNop(),
		DialTimeout: 20 * time.Second, DialKeepAliveTime: 30 * time.Second, DialKeepAliveTimeout: *keepalive}
	config.Username, config.Password, _ = strings.Cut(*user, ":")
	if *caFile != "" {
		config.TLS = must(transport.TLSInfo{TrustedCAFile: *caFile, CertFile: *certFile, KeyFile: *keyFile}.ClientConfig())
	}
	return must(etcd.New(config))
}

func endGap(watch int) {
	mutex.Lock()
	defer mutex.Unlock()
	result.WatchGapMs = max(result.WatchGapMs, time.Since(lastEvents[watch]).Milliseconds())
	lastEvents[watch] = time.Now()
}

// Each watch has its own stream, so that they spread over the members. One that ends is reopened.
func watch(client *etcd.Client, number int) {
	for ; ; time.Sleep(100 * time.Millisecond) {
		for response := range etcd.NewWatcher(client).Watch(etcd.WithRequireLeader(ctx), key) {
			if len(response.Events) > 0 {
				endGap(number)
			}
		}
	}
}

// A lock counts as lost when its session ends, or when its waiter gets it or fails.
func holdLocks(client *etcd.Client) {
	result.LostLocks = new(int)
	var leases []etcd.LeaseID
	for range 2 * streams {
		leases = append(leases, must(client.Grant(ctx, ttlSeconds)).ID)
	}
	// Nothing else is sent meanwhile, so the renewal streams go to each member in turn.
	var sessions []*concurrency.Session
	for _, lease := range leases {
		own := etcd.NewCtxClient(ctx)
		own.KV, own.Lease, own.Watcher = client.KV, etcd.NewLease(client), etcd.NewWatcher(client)
		sessions = append(sessions, must(concurrency.NewSession(own, concurrency.WithLease(lease))))
		time.Sleep(10 * time.Millisecond)
	}
	for number, holder := range sessions[:streams] {
		name := fmt.Sprintf("/steady/lock-%x", holder.Lease())
		must(0, concurrency.NewMutex(holder, name).Lock(ctx))
		waited := make(chan error)
		go func() { waited <- concurrency.NewMutex(sessions[streams+number], name).Lock(ctx) }()
		go func() {
			reason := "a holder's session ended"
			select {
			case <-holder.Done():
			case err := <-waited:
				reason = fmt.Sprintf("a waiter returned: %v", err)
			}
			mutex.Lock()
			defer mutex.Unlock()
			*result.LostLocks++
			result.LockErrors = append(result.LockErrors, time.Now().Format("15:04:05 ")+reason)
		}()
	}
}

func request(client *etcd.Client, key string, isPut bool) (outcome string) {
	limited, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	sent := time.Now()
	var err error
	if isPut {
		_, err = client.Put(limited, key, strings.Repeat("x", 400))
	} else {
		_, err = client.Get(limited, key)
	}
	mutex.Lock()
	defer mutex.Unlock()
	result.Requests++
	if err != nil {
		result.Failures[fmt.Sprintf("%.110s", err)]++
		return "failed"
	}
	if time.Since(sent) > 500*time.Millisecond {
		result.Slow++
		return "slow"
	}
	return "prompt"
}

func addToTimeline(due time.Duration, outcome string) {
	mutex.Lock()
	defer mutex.Unlock()
	at := int(due / interval)
	for len(result.Timeline) <= at {
		result.Timeline = append(result.Timeline, map[string]int{"prompt": 0, "slow": 0, "failed": 0})
	}
	result.Timeline[at][outcome]++
}

func main() {
	flag.Parse()
	result.Failures = map[string]int{}
	client := connect()
	for range 100 {
		must(client.Put(ctx, key, "warm"))
	}
	if *hasLocks {
		holdLocks(client)
	}
	for number := range streams {
		lastEvents[number] = time.Now()
		go watch(client, number)
		time.Sleep(10 * time.Millisecond)
	}
	var isStopped atomic.Bool
	go func() {
		bufio.NewScanner(os.Stdin).Scan()
		isStopped.Store(true)
	}()
	fmt.Println("ready")
	var calls sync.WaitGroup
	for number := range *flood {
		calls.Go(func() {
			for !isStopped.Load() {
				request(client, "/steady/flood", number%4 != 0)
			}
		})
	}
	for number, start := 0, time.Now(); !isStopped.Load(); number++ {
		due := time.Duration(number) * spacing
		time.Sleep(time.Until(start.Add(due)))
		calls.Go(func() { addToTimeline(due, request(client, key, number%2 == 0)) })
	}
	for number := range streams {
		endGap(number)
	}
	// From here on, a watch is silent because nothing is written.
	mutex.Lock()
	gapMs := result.WatchGapMs
	mutex.Unlock()
	calls.Wait()
	mutex.Lock()
	result.WatchGapMs = gapMs
	fmt.Println(string(must(json.Marshal(result))))
}
