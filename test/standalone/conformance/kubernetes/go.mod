module holdfast.test/kubernetes

go 1.27.0

// Only their tests are used, so `go mod tidy` would drop these. To change a version, edit it here
// and run the suite once with GOFLAGS=-mod=mod.
require (
	go.etcd.io/etcd/client/v3 v3.7.5
	k8s.io/apiserver v0.37.4
)

// The tests embed etcd's server. This module takes its place, and starts Holdfast.
replace go.etcd.io/etcd/server/v3 => ./server
