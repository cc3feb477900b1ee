module holdfast.test/robustness

go 1.27.0

// Only their tests are used, so `go mod tidy` would drop these. To change a version, edit it here
// and run the suite once with GOFLAGS=-mod=mod.
require (
	go.etcd.io/etcd/tests/v3 v3.7.4
	go.etcd.io/etcd/server/v3 v3.7.5
)
