// An OTLP collector for tests, made of OpenTelemetry's own definitions of the protocol. It listens
// on the loopback address in its argument, and prints "ready" and then one JSON line for each span.
package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"os"

	service "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	"google.golang.org/grpc"
)

type collector struct {
	service.UnimplementedTraceServiceServer
}

func fields(attributes []*common.KeyValue) map[string]any {
	result := map[string]any{}
	for _, attribute := range attributes {
		switch value := attribute.Value.Value.(type) {
		case *common.AnyValue_IntValue:
			result[attribute.Key] = value.IntValue
		case *common.AnyValue_BoolValue:
			result[attribute.Key] = value.BoolValue
		case *common.AnyValue_StringValue:
			result[attribute.Key] = value.StringValue
		default:
			result[attribute.Key] = attribute.Value.String()
		}
	}
	return result
}

func (collector) Export(
	_ context.Context, request *service.ExportTraceServiceRequest,
) (*service.ExportTraceServiceResponse, error) {
	for _, resource := range request.ResourceSpans {
		for _, scope := range resource.ScopeSpans {
			for _, span := range scope.Spans {
				err := json.NewEncoder(os.Stdout).Encode(map[string]any{
					"resource":   fields(resource.Resource.Attributes),
					"traceId":    hex.EncodeToString(span.TraceId),
					"spanId":     hex.EncodeToString(span.SpanId),
					"parentId":   hex.EncodeToString(span.ParentSpanId),
					"traceState": span.TraceState,
					"name":       span.Name,
					"kind":       span.Kind.String(),
					"startUs":    span.StartTimeUnixNano / 1000,
					"endUs":      span.EndTimeUnixNano / 1000,
					"attributes": fields(span.Attributes),
					"status":     span.Status.GetCode().String(),
					"text":       span.String(),
				})
				if err != nil {
					return nil, err
				}
			}
		}
	}
	return &service.ExportTraceServiceResponse{}, nil
}

func main() {
	listener, err := net.Listen("tcp", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	server := grpc.NewServer()
	service.RegisterTraceServiceServer(server, collector{})
	fmt.Println("ready")
	log.Fatal(server.Serve(listener))
}
