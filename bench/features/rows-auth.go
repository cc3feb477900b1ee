// Rows for passwords, tokens, permissions and TLS.

package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
)

func access(r *run) {
	r.load("k", 1000)
	r.enableAuth()
	r.row("login", func() { each(n(30), 4, func(int) { r.login("app") }) })
	r.row("login-wrong", func() {
		each(n(20), 4, func(int) { r.auth.Authenticate(r, &pb.AuthenticateRequest{Name: "app", Password: "wrong"}) })
	})
	r.row("token-get", func() { r.gets(r.login("app"), n(15000), "k", 1000) })
	r.row("token-put", func() { r.puts(r.login("app"), n(10000), "k", 1000) })
	perms, root := n(1000), r.login("root")
	if wanted("perms-grant", "perms-get", "perms-put", "perms-watch", "perms-role-get", "users-add", "users-change-watched") {
		r.addUser(root, "wide")
		r.step("perms-grant", func() { each(perms, 1, func(i int) { r.permit(root, "wide", key("k", i), append(key("k", i), 'z')) }) })
	}
	r.row("perms-get", func() { r.gets(r.login("wide"), n(15000), "k", perms) })
	r.row("perms-put", func() { r.puts(r.login("wide"), n(10000), "k", perms) })
	if wanted("perms-watch", "users-change-watched") {
		w := r.stream(r.login("wide"))
		r.step("perms-watch", func() {
			w.create(n(10000), func(i int) *pb.WatchCreateRequest { return &pb.WatchCreateRequest{Key: key("k", i%perms)} })
		})
		r.row("users-change-watched", func() {
			each(200, 1, func(i int) { must(r.auth.RoleAdd(root, &pb.AuthRoleAddRequest{Name: fmt.Sprint("other", i)})) })
		})
		w.end()
	}
	r.row("perms-role-get", func() { each(500, 4, func(int) { must(r.auth.RoleGet(root, &pb.AuthRoleGetRequest{Role: "wide"})) }) })
	r.row("users-add", func() {
		each(n(150), 1, func(i int) {
			name := fmt.Sprint("user", i)
			must(r.auth.UserAdd(root, &pb.AuthUserAddRequest{Name: name, Options: &authpb.UserAddOptions{NoPassword: true}}))
			must(r.auth.UserGrantRole(root, &pb.AuthUserGrantRoleRequest{User: name, Role: "app"}))
		})
	})
}

func jwt(r *run) {
	r.load("k", 1000)
	r.enableAuth()
	r.row("jwt-login", func() { each(n(400), 4, func(int) { r.login("app") }) })
	r.row("jwt-get", func() { r.gets(r.login("app"), n(8000), "k", 1000) })
	r.row("jwt-put", func() { r.puts(r.login("app"), n(8000), "k", 1000) })
	if wanted("jwt-many-tokens") {
		root := r.login("root")
		each(n(100), 4, func(i int) {
			must(r.auth.UserAdd(root, &pb.AuthUserAddRequest{Name: fmt.Sprint("u", i), Password: "secret"}))
			must(r.auth.UserGrantRole(root, &pb.AuthUserGrantRoleRequest{User: fmt.Sprint("u", i), Role: "app"}))
		})
		users := list(n(100), func(i int) context.Context { return r.login(fmt.Sprint("u", i)) })
		r.row("jwt-many-tokens", func() {
			each(n(8000), 64, func(i int) { must(r.kv.Range(users[i%len(users)], &pb.RangeRequest{Key: key("k", 1)})) })
		})
	}
}

func handshakes(r *run) {
	r.row("tls-connect", func() { r.connects(n(500), "GET", "/version", "") })
	open := func() *grpc.ClientConn {
		conn := must(grpc.NewClient(strings.TrimPrefix(r.url, "https://"), grpc.WithTransportCredentials(credentials.NewTLS(r.tls))))
		must(pb.NewKVClient(conn).Range(r, &pb.RangeRequest{Key: key("k", 0)}))
		return conn
	}
	r.row("tls-connect-grpc", func() { each(n(500), 8, func(int) { open().Close() }) })
	conns := make([]*grpc.ClientConn, min(n(1000), 15000))
	r.row("tls-idle", func() { each(len(conns), 8, func(i int) { conns[i] = open() }) })
	for _, conn := range slices.DeleteFunc(conns, func(c *grpc.ClientConn) bool { return c == nil }) {
		conn.Close()
	}
}

func (r *run) addUser(as context.Context, name string) {
	must(r.auth.UserAdd(as, &pb.AuthUserAddRequest{Name: name, Password: "secret"}))
	must(r.auth.RoleAdd(as, &pb.AuthRoleAddRequest{Name: name}))
	must(r.auth.UserGrantRole(as, &pb.AuthUserGrantRoleRequest{User: name, Role: name}))
}

func (r *run) permit(as context.Context, role string, from, to []byte) {
	must(r.auth.RoleGrantPermission(as, &pb.AuthRoleGrantPermissionRequest{Name: role, Perm: &authpb.Permission{PermType: 2, Key: from, RangeEnd: to}}))
}

func (r *run) enableAuth() {
	r.addUser(r, "root")
	r.addUser(r, "app")
	from, to := prefix("k")
	r.permit(r, "app", from, to)
	must(r.auth.AuthEnable(r, &pb.AuthEnableRequest{}))
}

// login returns a context whose calls carry the user's token.
func (r *run) login(name string) context.Context {
	return metadata.AppendToOutgoingContext(r.Context, "token", must(r.auth.Authenticate(r, &pb.AuthenticateRequest{Name: name, Password: "secret"})).Token)
}
