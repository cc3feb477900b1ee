// Starts and stops the servers of a scene, and connects to them.

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

// A run is one scene on one kind of server.
type run struct {
	context.Context // of the current row
	scene
	ours       bool // Holdfast, not etcd
	program    string
	servers    []*exec.Cmd
	spent      time.Duration // CPU time of the servers that have stopped
	at, leader int           // the member that the clients use, and the leader
	url        string
	tls        *tls.Config
	http       *http.Client
	client     *etcd.Client
	conn       *grpc.ClientConn
	kv         pb.KVClient
	lease      pb.LeaseClient
	auth       pb.AuthClient
	admin      pb.MaintenanceClient
	now        *cost // of the current row
	costs      map[string]*cost
}

// Member i listens at --port-base plus i plus these.
const (
	clientPort  = 1
	peerPort    = 4
	consolePort = 7
)

// play starts the servers, warms them up, runs a scene, and returns the cost of each of its rows.
func play(s scene, program string, ours bool) map[string]*cost {
	life, end := context.WithTimeout(context.Background(), 5*rowTimeout())
	defer end()
	s.members = max(s.members, 1)
	r := &run{Context: life, scene: s, ours: ours, program: program, servers: make([]*exec.Cmd, s.members), costs: map[string]*cost{}}
	if strings.Contains(s.flags, "--cert-file") {
		r.tls = &tls.Config{Certificates: []tls.Certificate{must(tls.LoadX509KeyPair("tls.crt", "tls.key"))}, RootCAs: x509.NewCertPool()}
		r.tls.RootCAs.AppendCertsFromPEM(must(os.ReadFile("tls.crt")))
	}
	r.http = &http.Client{Transport: &http.Transport{TLSClientConfig: r.tls.Clone(), MaxIdleConnsPerHost: 1000, DisableCompression: true}}
	failure := attempt(func() {
		each(s.members, 1, r.start)
		r.connect(0)
		for r.leader = 0; s.members > 1; r.leader = (r.leader + 1) % s.members {
			if status := must(r.client.Status(r, r.address(r.leader, clientPort))); status.Leader == status.Header.MemberId {
				r.connect((r.leader + 1) % s.members)
				break
			}
		}
		r.puts(r, 3000, "warm", 100)
		r.gets(r, 3000, "warm", 100)
		s.run(r)
	})
	if r.client != nil {
		r.client.Close()
	}
	each(s.members, 1, func(i int) { r.stop(i, syscall.SIGKILL) })
	check(os.RemoveAll("data"))
	for _, name := range strings.Fields(s.rows) {
		if r.costs[name] == nil {
			r.costs[name] = &cost{failure: "set-up: " + failure}
		}
	}
	return r.costs
}

func (r *run) address(member, port int) string {
	scheme := "http"
	if r.tls != nil && port == clientPort {
		scheme = "https"
	}
	return fmt.Sprintf("%s://127.0.0.1:%d", scheme, options.PortBase+member+port)
}

func (r *run) start(i int) {
	peers := list(r.members, func(j int) string { return fmt.Sprintf("m%d=%s", j, r.address(j, peerPort)) })
	args := strings.Fields(fmt.Sprintf("--name m%d --data-dir data/m%[1]d --listen-client-urls %s --advertise-client-urls %[2]s --listen-peer-urls %s --initial-advertise-peer-urls %[3]s --initial-cluster %s %s",
		i, r.address(i, clientPort), r.address(i, peerPort), strings.Join(peers, ","), r.flags))
	if r.ours {
		args = append(args, strings.Fields(r.ourFlags)...)
	}
	if r.isProfiled() {
		args = append(args, "--enable-pprof")
	}
	server := exec.Command(r.program, args...)
	log := must(os.OpenFile("server.log", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600))
	defer log.Close()
	server.Stdout, server.Stderr, server.SysProcAttr = log, log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(server.Start())
	r.servers[i] = server
}

func (r *run) stop(i int, signal syscall.Signal) {
	if server := r.servers[i]; server != nil {
		r.http.CloseIdleConnections()
		server.Process.Signal(signal)
		defer time.AfterFunc(30*time.Second, func() { server.Process.Kill() }).Stop()
		server.Wait()
		r.servers[i], r.spent = nil, r.spent+server.ProcessState.UserTime()+server.ProcessState.SystemTime()
	}
}

// ready waits for a linearizable read.
func (r *run) ready() {
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(10 * time.Millisecond) {
		if _, err := r.kv.Range(r, &pb.RangeRequest{Key: value}); err == nil {
			return
		} else if time.Now().After(end) {
			panic(err)
		}
	}
}

// dial makes a client that takes responses of any size, and reconnects at once after a restart.
func (r *run) dial(url string) *etcd.Client {
	eager := []grpc.DialOption{grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<31 - 1)), grpc.WithBackoffMaxDelay(20 * time.Millisecond)}
	return must(etcd.New(etcd.Config{Endpoints: []string{url}, TLS: r.tls, Logger: zap.NewNop(), DialOptions: eager}))
}

// connect points the clients at one member, and waits until it serves.
func (r *run) connect(at int) {
	if r.client != nil {
		r.client.Close()
	}
	r.at, r.url = at, r.address(at, clientPort)
	r.client = r.dial(r.url)
	r.conn = r.client.ActiveConnection()
	r.kv, r.lease, r.auth, r.admin = pb.NewKVClient(r.conn), pb.NewLeaseClient(r.conn), pb.NewAuthClient(r.conn), pb.NewMaintenanceClient(r.conn)
	r.ready()
}

func (r *run) pids() (pids []int) {
	for _, server := range r.servers {
		if server != nil {
			pids = append(pids, server.Process.Pid)
		}
	}
	return
}
