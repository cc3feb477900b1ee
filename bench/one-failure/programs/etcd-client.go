// etcd's Go client, with kube-apiserver's keepalive settings. ../libraries/program.ts has the
// line protocol, and ../libraries/etcd-library.ts the commands.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func run(client *etcd.Client, id, command, key, argument string) error {
	ctx := context.Background()
	limited, cancel := context.WithTimeout(ctx, must(time.ParseDuration(os.Getenv("DEADLINE_MS")+"ms")))
	defer cancel()
	switch command {
	case "put":
		_, err := client.Put(limited, key, argument)
		return err
	case "get":
		_, err := client.Get(limited, key)
		return err
	case "watch":
		for response := range etcd.NewWatcher(client).Watch(ctx, key) {
			if response.Err() != nil {
				return response.Err()
			}
			for _, event := range response.Events {
				fmt.Println(id, "data", event.Kv.ModRevision, string(event.Kv.Value))
			}
		}
		return errors.New("the watch's channel was closed")
	}
	session, err := concurrency.NewSession(client, concurrency.WithTTL(must(strconv.Atoi(argument))))
	if err != nil {
		return err
	}
	if command == "lock" {
		err = concurrency.NewMutex(session, key).Lock(ctx)
	} else {
		_, err = client.Put(limited, key, "", etcd.WithLease(session.Lease()))
	}
	if err != nil {
		return err
	}
	fmt.Println(id, "data held")
	<-session.Done()
	return errors.New("the session ended")
}

func main() {
	config := etcd.Config{Endpoints: strings.Split(os.Getenv("ENDPOINTS"), ","), Logger: zap.NewNop(),
		DialTimeout: 20 * time.Second, DialKeepAliveTime: 30 * time.Second, DialKeepAliveTimeout: 10 * time.Second}
	if config.Token = os.Getenv("LOGIN_TOKEN"); config.Token == "" {
		config.Username, config.Password, _ = strings.Cut(os.Getenv("LOGIN"), ":")
	}
	if ca := os.Getenv("CA_FILE"); ca != "" {
		config.TLS = must(transport.TLSInfo{TrustedCAFile: ca, CertFile: os.Getenv("CERT_FILE"), KeyFile: os.Getenv("KEY_FILE")}.ClientConfig())
	}
	client := must(etcd.New(config))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Split(lines.Text(), " ")
		go func() {
			if err := run(client, words[0], words[1], words[2], words[3]); err != nil {
				fmt.Println(words[0], "error", strings.ReplaceAll(err.Error(), "\n", " "))
			} else {
				fmt.Println(words[0], "done")
			}
		}()
	}
}
