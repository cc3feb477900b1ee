// A channel of Go's gRPC, with round robin and otherwise the defaults. ../libraries/program.ts has
// the line protocol, and ../libraries/grpc.ts the commands.
package main

import (
	"bufio"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/protobuf/types/known/emptypb"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func run(channel *grpc.ClientConn, id, command, path, token, body string, duration time.Duration) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "token", token)
	}
	// An empty message carries any other as unknown fields.
	var request, response emptypb.Empty
	request.ProtoReflect().SetUnknown(must(hex.DecodeString(body)))
	report := func(err error) error {
		if err == nil {
			fmt.Println(id, "data", hex.EncodeToString(response.ProtoReflect().GetUnknown()))
		}
		return err
	}
	if command == "call" {
		if duration > 0 {
			ctx, cancel = context.WithTimeout(ctx, duration)
			defer cancel()
		}
		return report(channel.Invoke(ctx, path, &request, &response))
	}
	stream, err := channel.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, path)
	if err != nil {
		return err
	}
	go func() {
		// RecvMsg returns the reason for a failed send.
		for stream.SendMsg(&request) == nil && duration > 0 {
			time.Sleep(duration)
		}
	}()
	for err == nil {
		err = report(stream.RecvMsg(&response))
	}
	return err
}

func main() {
	var state resolver.State
	for _, endpoint := range strings.Split(os.Getenv("ENDPOINTS"), ",") {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: must(url.Parse(endpoint)).Host})
	}
	members := manual.NewBuilderWithScheme("members")
	members.InitialState(state)
	security := insecure.NewCredentials()
	if ca := os.Getenv("CA_FILE"); ca != "" {
		security = credentials.NewTLS(must(transport.TLSInfo{TrustedCAFile: ca, CertFile: os.Getenv("CERT_FILE"), KeyFile: os.Getenv("KEY_FILE")}.ClientConfig()))
	}
	channel := must(grpc.NewClient("members:///localhost", grpc.WithResolvers(members), grpc.WithNoProxy(),
		grpc.WithTransportCredentials(security), grpc.WithDefaultServiceConfig(`{"loadBalancingConfig":[{"round_robin":{}}]}`)))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Split(lines.Text(), " ")
		go func() {
			err := run(channel, words[0], words[1], words[2], words[3], words[4], must(time.ParseDuration(words[5]+"ms")))
			if err != nil && err != io.EOF {
				fmt.Println(words[0], "error", strings.ReplaceAll(err.Error(), "\n", " "))
			} else {
				fmt.Println(words[0], "done")
			}
		}()
	}
}
