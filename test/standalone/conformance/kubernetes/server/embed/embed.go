// Package embed has the few names that Kubernetes' storage tests use to embed etcd. It starts the
// program in HOLDFAST_PROGRAM instead, so etcd's server is not even linked into the tests.
package embed

import (
	"bufio"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.uber.org/zap"
)

type Config struct {
	Name, Dir, InitialCluster             string
	ListenPeerUrls, AdvertisePeerUrls     []url.URL
	ListenClientUrls, AdvertiseClientUrls []url.URL
	ClientTLSInfo                         transport.TLSInfo
	QuotaBackendBytes                     int64
	WatchProgressNotifyInterval           time.Duration
	UnsafeNoFsync                         bool
	// Accepted and not used: the member writes its own log.
	ZapLoggerBuilder *zap.Logger
}

func NewConfig() *Config { return &Config{Name: "default"} }

func NewZapLoggerBuilder(logger *zap.Logger) *zap.Logger { return logger }

func (c *Config) InitialClusterFromName(name string) string {
	return name + "=" + c.AdvertisePeerUrls[0].String()
}

func texts(urls []url.URL) (result []string) {
	for _, each := range urls {
		result = append(result, each.String())
	}
	return result
}

func (c *Config) flags() (flags []string) {
	for name, value := range map[string]string{
		"name":                           c.Name,
		"data-dir":                       c.Dir,
		"initial-cluster":                c.InitialCluster,
		"listen-peer-urls":               strings.Join(texts(c.ListenPeerUrls), ","),
		"initial-advertise-peer-urls":    strings.Join(texts(c.AdvertisePeerUrls), ","),
		"listen-client-urls":             strings.Join(texts(c.ListenClientUrls), ","),
		"advertise-client-urls":          strings.Join(texts(c.AdvertiseClientUrls), ","),
		"cert-file":                      c.ClientTLSInfo.CertFile,
		"key-file":                       c.ClientTLSInfo.KeyFile,
		"trusted-ca-file":                c.ClientTLSInfo.TrustedCAFile,
		"quota-backend-bytes":            fmt.Sprint(c.QuotaBackendBytes),
		"unsafe-no-fsync":                fmt.Sprint(c.UnsafeNoFsync),
		"watch-progress-notify-interval": c.WatchProgressNotifyInterval.String(),
	} {
		if value != "" && value != "0" && value != "0s" {
			flags = append(flags, "--"+name+"="+value)
		}
	}
	return flags
}

// Etcd is a running Holdfast member.
type Etcd struct {
	Server  *Etcd
	config  *Config
	process *os.Process
	ready   chan struct{}
	exited  chan struct{}
	failure chan error
	closing atomic.Bool
}

// StartEtcd returns once the member serves. It adds a line to the file in HOLDFAST_STARTS, by which
// the caller of the tests knows that they reached Holdfast.
func StartEtcd(config *Config) (*Etcd, error) {
	command := exec.Command(os.Getenv("HOLDFAST_PROGRAM"), config.flags()...)
	log, err := command.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, fmt.Errorf("cannot start HOLDFAST_PROGRAM: %w", err)
	}
	e := &Etcd{
		config:  config,
		process: command.Process,
		ready:   make(chan struct{}),
		exited:  make(chan struct{}),
		failure: make(chan error, 1),
	}
	e.Server = e
	go e.follow(command, bufio.NewReader(log))
	select {
	case <-e.ready:
	case err := <-e.failure:
		return nil, err
	}
	if err := recordStart(command.Process.Pid); err != nil {
		e.Close()
		return nil, err
	}
	return e, nil
}

func recordStart(pid int) error {
	file, err := os.OpenFile(os.Getenv("HOLDFAST_STARTS"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("cannot open HOLDFAST_STARTS: %w", err)
	}
	_, err = fmt.Fprintln(file, pid)
	return errors.Join(err, file.Close())
}

// follow reads the member's log until it exits. Any exit but a clean one after Close is a failure.
func (e *Etcd) follow(command *exec.Cmd, log *bufio.Reader) {
	var text strings.Builder
	isReady := false
	for {
		line, err := log.ReadString('\n')
		text.WriteString(line)
		if err != nil {
			break
		}
		if !isReady && strings.Contains(line, "ready to serve client requests") {
			isReady = true
			close(e.ready)
		}
	}
	if err := command.Wait(); err != nil || !e.closing.Load() {
		e.failure <- fmt.Errorf("the member ended with %s:\n%s", command.ProcessState, text.String())
	}
	close(e.failure)
	close(e.exited)
}

func (e *Etcd) Close() {
	e.closing.Store(true)
	// This fails only if the member has exited, which follow reports.
	_ = e.process.Signal(syscall.SIGTERM)
	<-e.exited
}

func (e *Etcd) Stop()                        { e.Close() }
func (e *Etcd) Err() <-chan error            { return e.failure }
func (e *Etcd) ReadyNotify() <-chan struct{} { return e.ready }
func (e *Etcd) Cluster() *Etcd               { return e }
func (e *Etcd) ClientURLs() []string         { return texts(e.config.AdvertiseClientUrls) }
