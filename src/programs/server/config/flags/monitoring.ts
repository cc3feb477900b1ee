/** Flags for metrics, tracing and logging. */
import type { FlagSpecs } from "./spec.ts";

export const MONITORING_FLAGS = {
  "listen-metrics-urls": {
    kind: "urls",
    agreement: "none",
    help: "Additional URLs that serve only /metrics and the health endpoints.",
  },
  metrics: {
    kind: "string",
    agreement: "none",
    default: "basic",
    help:
      "Level of detail of the metrics: basic, or extensive to add a latency histogram for each " +
      "gRPC method.",
  },
  "enable-pprof": {
    kind: "bool",
    agreement: "none",
    default: "false",
    help:
      "Serve CPU and heap profiles for go tool pprof under /debug/pprof/ on the client URLs. " +
      "With authentication on, they need root.",
  },
  "warning-unary-request-duration": {
    kind: "duration",
    agreement: "none",
    default: "300ms",
    help: "Log a warning for a unary request that takes longer than this.",
    zeroIsDefault: true,
  },
  "warning-apply-duration": {
    kind: "duration",
    agreement: "none",
    default: "100ms",
    help: "Log a warning for a request that takes longer than this to apply.",
  },
  "enable-distributed-tracing": {
    kind: "bool",
    agreement: "none",
    default: "false",
    help: "Send OpenTelemetry traces of gRPC calls to a collector.",
  },
  "distributed-tracing-address": {
    kind: "string",
    agreement: "none",
    default: "localhost:4317",
    help:
      "The collector, as host:port or unix:///path. It gets OTLP over gRPC, with TLS if " +
      "OTEL_EXPORTER_OTLP_CERTIFICATE is set.",
  },
  "distributed-tracing-service-name": {
    kind: "string",
    agreement: "none",
    default: "etcd",
    help: "Service name in exported traces.",
  },
  "distributed-tracing-instance-id": {
    kind: "string",
    agreement: "none",
    help: "Service instance ID in exported traces.",
  },
  "distributed-tracing-sampling-rate": {
    kind: "int",
    agreement: "none",
    default: "0",
    help:
      "Calls to trace per million, among those that bring no trace context. The others are " +
      "traced if their caller samples them.",
  },
} as const satisfies FlagSpecs;

export const LOGGING_FLAGS = {
  logger: {
    kind: "string",
    agreement: "none",
    default: "zap",
    help:
      "Logger to use. The only one is zap, which writes structured logs; capnslog is treated as " +
      "zap.",
  },
  "log-outputs": {
    kind: "list",
    agreement: "none",
    path: "output",
    default: "default",
    help: "Where to log: stderr, stdout or file paths. default and systemd/journal mean stderr.",
  },
  "log-level": {
    kind: "string",
    agreement: "none",
    default: "info",
    help: "Lowest level to log: debug, info, warn, error, panic or fatal.",
  },
  "log-format": {
    kind: "string",
    agreement: "none",
    default: "json",
    help: "Format of log lines: json, or console for tab-separated text.",
  },
  "enable-log-rotation": {
    kind: "bool",
    agreement: "none",
    default: "false",
    help: "Rotate the log file. --log-outputs must name exactly one file.",
  },
  "log-rotation-config-json": {
    kind: "string",
    agreement: "none",
    default:
      '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}',
    help:
      "Log rotation settings: file size in MiB, days and number of old files to retain (0 " +
      "retains all), local time in their names, and gzip compression.",
  },
} as const satisfies FlagSpecs;

export const AUDIT_FLAGS = {
  "audit-log": {
    createsPath: true,
    kind: "string",
    agreement: "presence",
    path: "output",
    help:
      "File that gets a JSON line for each change and each denial, or - for stdout. Empty turns " +
      "the audit log off.",
  },
  "audit-log-maxsize": {
    kind: "uint",
    agreement: "none",
    default: "100",
    help:
      "Size in MiB at which the audit log is rotated. 0 leaves rotation to a tool such as " +
      "logrotate.",
  },
  "audit-log-maxbackup": {
    kind: "uint",
    agreement: "none",
    default: "10",
    help: "Number of rotated audit logs to retain. 0 retains all.",
  },
  "audit-log-maxage": {
    countsDays: true,
    kind: "uint",
    agreement: "none",
    default: "0",
    help:
      "At a rotation, delete rotated audit logs that are older than this many days. 0 sets no " +
      "limit.",
  },
  "audit-log-compress": {
    kind: "bool",
    agreement: "none",
    default: "false",
    help: "Compress rotated audit logs with gzip.",
  },
} as const satisfies FlagSpecs;
