/** Metrics of the process and of the transport, and the fields of /debug/vars (HT-06, HT-08). */
import { Code, codeName } from "#errors";
import { counter, gauge, type MetricSource } from "#prometheus";
import type { MethodStats, ServerStats } from "#grpc";
import { descriptorLimit, openDescriptors, virtualMemoryBytes } from "#host";
import type { Rpc } from "#rpc";

const STREAM_APIS: Readonly<Record<string, string>> = {
  Watch: "watch",
  LeaseKeepAlive: "lease-keepalive",
};

export function hostMetrics(): MetricSource[] {
  const startSeconds = Date.now() / 1000 - process.uptime();
  return [
    gauge("process_resident_memory_bytes", "Resident memory.", () => process.memoryUsage.rss()),
    gauge("process_virtual_memory_bytes", "Virtual memory.", virtualMemoryBytes),
    counter("process_cpu_seconds_total", "User and system CPU time.", () => {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1e6;
    }),
    gauge(
      "process_start_time_seconds",
      "Unix time at which the process started.",
      () => startSeconds,
    ),
    gauge("process_open_fds", "Open file descriptors.", openDescriptors),
    gauge("process_max_fds", "Limit on open file descriptors.", descriptorLimit),
    gauge("os_fd_used", "Open file descriptors.", openDescriptors),
    gauge("os_fd_limit", "Limit on open file descriptors.", descriptorLimit),
  ];
}

export function connectionMetrics(gate: { readonly refused: number }): MetricSource[] {
  return [
    counter(
      "holdfast_connections_refused_total",
      "Connections closed because of the connection limit.",
      () => gate.refused,
    ),
  ];
}

export function timingMetrics(electionTimeoutMs: number): MetricSource[] {
  const seconds = electionTimeoutMs / 1000;
  return [gauge("holdfast_election_timeout_seconds", "The election timeout.", () => seconds)];
}

/**
 * The certificate expiry metric, if TLS is on. `expiresAtMs` changes when the files are reloaded.
 */
export function tlsMetrics(
  tls: { readonly expiresAtMs: number | undefined } | undefined,
): MetricSource[] {
  if (tls?.expiresAtMs === undefined) return [];
  return [
    gauge(
      "holdfast_tls_certificate_expiry_seconds",
      "Unix time at which the serving certificate expires.",
      () => (tls.expiresAtMs ?? 0) / 1000,
    ),
  ];
}

/**
 * The metric for the earliest expiry of a client certificate. It does not name the client, because
 * anyone may read the metrics.
 */
export function clientCertificateMetrics(certificates: {
  readonly firstExpiryMs: number | undefined;
}): MetricSource[] {
  return [
    {
      name: "holdfast_tls_client_certificate_expiry_seconds",
      help: "Unix time at which the first certificate of a connected client expires.",
      type: "gauge",
      samples: () => {
        const { firstExpiryMs } = certificates;
        return firstExpiryMs === undefined ? [] : [{ value: firstExpiryMs / 1000 }];
      },
    },
  ];
}

export function transportMetrics(stats: ServerStats): MetricSource[] {
  return [
    counter(
      "etcd_network_client_grpc_received_bytes_total",
      "Bytes received from clients.",
      () => stats.receivedBytes,
    ),
    counter(
      "etcd_network_client_grpc_sent_bytes_total",
      "Bytes sent to clients.",
      () => stats.sentBytes,
    ),
    counterPerMethod(
      stats,
      "grpc_server_started_total",
      "RPCs started.",
      (method) => method.started,
    ),
    counterPerMethod(
      stats,
      "grpc_server_msg_received_total",
      "Messages received.",
      (method) => method.messagesReceived,
    ),
    counterPerMethod(
      stats,
      "grpc_server_msg_sent_total",
      "Messages sent.",
      (method) => method.messagesSent,
    ),
    {
      name: "grpc_server_handled_total",
      help: "RPCs completed, by status code.",
      type: "counter",
      samples: () => [...stats.methods.values()].flatMap(handledSamples),
    },
    {
      name: "etcd_network_server_stream_failures_total",
      help: "Watch and keep-alive streams that ended at a request that was malformed or refused.",
      type: "counter",
      samples: () =>
        [...stats.methods.values()].flatMap(({ method, handled }) => {
          const API = STREAM_APIS[method];
          const value = (handled[Code.INTERNAL] ?? 0) + (handled[Code.RESOURCE_EXHAUSTED] ?? 0);
          return API === undefined ? [] : { labels: { API, Type: "receive" }, value };
        }),
    },
  ];
}

export function requestMetrics(rpc: Rpc): MetricSource[] {
  return [
    counter(
      "holdfast_server_calls_sent_on_total",
      "Calls and streams that this member forwarded or redirected, because it could not serve " +
        "or was slow.",
      () => rpc.forwardedOrRedirected(),
    ),
    {
      name: "etcd_server_client_requests_total",
      help: "Client requests by type and API version.",
      type: "counter",
      samples: () =>
        [...rpc.clientRequests].map(([key, { value }]) => {
          const space = key.indexOf(" ");
          const labels = { type: key.slice(0, space), client_api_version: key.slice(space + 1) };
          return { labels, value };
        }),
    },
  ];
}

function labelsOf(method: MethodStats) {
  return {
    grpc_method: method.method,
    grpc_service: method.service,
    grpc_type: method.type,
  };
}

function counterPerMethod(
  stats: ServerStats,
  name: string,
  help: string,
  read: (method: MethodStats) => number,
): MetricSource {
  const samples = () =>
    [...stats.methods.values()].map((method) => ({
      labels: labelsOf(method),
      value: read(method),
    }));
  return { name, help, type: "counter", samples };
}

/**
 * A method's call count for every gRPC status code, including zeros, as in etcd. If a series
 * appeared only with its first error, rate() would miss that error.
 */
function handledSamples(method: MethodStats) {
  return Object.values(Code).map((code) => ({
    labels: { grpc_code: codeName(code), ...labelsOf(method) },
    value: method.handled[code] ?? 0,
  }));
}

export function debugVariables(): Record<string, unknown> {
  return {
    cmdline: process.argv,
    memstats: process.memoryUsage(),
    file_descriptor_limit: descriptorLimit(),
  };
}
