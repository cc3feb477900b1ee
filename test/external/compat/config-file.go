// Prints what etcd makes of configuration files: one JSON object for each file that is named, with
// flag names as keys, or null if etcd refuses the file. The first line lists etcd's keys.
package main

import (
	"encoding/json"
	"os"
	"reflect"
	"strings"

	"go.etcd.io/etcd/server/v3/embed"
)

func main() {
	out := json.NewEncoder(os.Stdout)
	var keys []string
	for _, field := range reflect.VisibleFields(reflect.TypeFor[embed.Config]()) {
		if key := field.Tag.Get("json"); key != "" && key != "-" {
			keys = append(keys, key)
		}
	}
	out.Encode(keys)
	for _, path := range os.Args[1:] {
		c, err := embed.ConfigFromFile(path)
		if err != nil {
			out.Encode(nil)
			continue
		}
		out.Encode(map[string]any{
			"initial-cluster-token":  c.InitialClusterToken,
			"max-txn-ops":            c.MaxTxnOps,
			"pre-vote":               c.PreVote,
			"grpc-keepalive-timeout": float64(c.GRPCKeepAliveTimeout) / 1e6,
			"socket-reuse-port":      c.SocketOpts.ReusePort,
			"cert-file":              c.ClientTLSInfo.CertFile,
			"client-cert-auth":       c.ClientTLSInfo.ClientCertAuth,
			"client-crl-file":        c.ClientTLSInfo.CRLFile,
			"peer-cert-file":         c.PeerTLSInfo.CertFile,
			"peer-client-cert-auth":  c.PeerTLSInfo.ClientCertAuth,
			"peer-crl-file":          c.PeerTLSInfo.CRLFile,
			"peer-cert-allowed-cn":   strings.Join(c.PeerTLSInfo.AllowedCNs, ","),
		})
	}
}
