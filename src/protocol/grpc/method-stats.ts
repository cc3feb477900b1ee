/** The call and message counters of one gRPC method, exported as the grpc_server_* metrics. */
export class MethodStats {
  /** The service name, such as "etcdserverpb.KV". */
  readonly service: string;
  /** The method name, such as "Put". */
  readonly method: string;
  /** `grpc_type`: unary, client_stream, server_stream or bidi_stream. */
  readonly type: string;
  started = 0;
  /** Completed calls, by status code. */
  readonly handled = new Float64Array(17);
  messagesReceived = 0;
  messagesSent = 0;

  constructor(path: string, type: string) {
    const slash = path.lastIndexOf("/");
    this.service = path.slice(1, slash);
    this.method = path.slice(slash + 1);
    this.type = type;
  }
}

/** Counters of all connections of a server. */
export class ServerStats {
  /** Exported as the metric etcd_network_client_grpc_received_bytes_total. */
  receivedBytes = 0;
  /** Exported as the metric etcd_network_client_grpc_sent_bytes_total. */
  sentBytes = 0;
  connections = 0;
  /** Counters by the method's full path. */
  readonly methods: ReadonlyMap<string, MethodStats>;

  constructor(methods: ReadonlyMap<string, MethodStats>) {
    this.methods = methods;
  }
}
