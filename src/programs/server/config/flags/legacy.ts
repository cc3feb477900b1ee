/** Flags of older etcd versions that unit files and tools still pass. */
import type { FlagSpecs } from "./spec.ts";

const NO_PROXY = "the v2 proxy is not implemented";

export const LEGACY_FLAGS = {
  "enable-v2": {
    kind: "bool",
    agreement: "value",
    default: "false",
    help: "Serve the v2 API under /v2/. Unlike in etcd, this works with every --compat.",
  },
  "experimental-enable-v2v3": {
    kind: "string",
    agreement: "none",
    help: "Serve the v2 API from the v3 keys under this prefix.",
    unsupported: "v2 emulation on v3 keys is not implemented",
    untilMinor: 5,
  },
  "v2-deprecation": {
    kind: "string",
    agreement: "none",
    default: "write-only",
    help: "Deprecation stage of the v2 store.",
    ignored: "etcd ignores it too",
  },
  proxy: {
    kind: "string",
    agreement: "none",
    default: "off",
    help: "Run as a v2 proxy instead of a member: off, readonly or on.",
    unsupported: NO_PROXY,
    untilMinor: 5,
  },
  "proxy-failure-wait": {
    kind: "uint",
    agreement: "none",
    default: "5000",
    help: "Milliseconds for which the v2 proxy avoids a failed endpoint.",
    ignored: NO_PROXY,
    untilMinor: 5,
  },
  "proxy-refresh-interval": {
    kind: "uint",
    agreement: "none",
    default: "30000",
    help: "Milliseconds between refreshes of the v2 proxy's endpoints.",
    ignored: NO_PROXY,
    untilMinor: 5,
  },
  "proxy-dial-timeout": {
    kind: "uint",
    agreement: "none",
    default: "1000",
    help: "Dial timeout of the v2 proxy in milliseconds.",
    ignored: NO_PROXY,
    untilMinor: 5,
  },
  "proxy-write-timeout": {
    kind: "uint",
    agreement: "none",
    default: "5000",
    help: "Write timeout of the v2 proxy in milliseconds.",
    ignored: NO_PROXY,
    untilMinor: 5,
  },
  "proxy-read-timeout": {
    kind: "uint",
    agreement: "none",
    default: "0",
    help: "Read timeout of the v2 proxy in milliseconds.",
    ignored: NO_PROXY,
    untilMinor: 5,
  },
  debug: {
    kind: "bool",
    agreement: "none",
    default: "false",
    help: "Enable debug logging.",
    ignored: "use --log-level=debug",
    untilMinor: 4,
  },
  "log-output": {
    kind: "string",
    agreement: "none",
    default: "default",
    help: "Where to log.",
    ignored: "use --log-outputs",
    untilMinor: 4,
  },
  "log-package-levels": {
    kind: "string",
    agreement: "none",
    help: "Log levels of individual packages.",
    ignored: "use --log-level",
    untilMinor: 4,
  },
} as const satisfies FlagSpecs;

/** Flags that had the prefix "experimental-" up to etcd 3.6. Both spellings are accepted. */
export const ONCE_EXPERIMENTAL = [
  "corrupt-check-time",
  "compact-hash-check-time",
  "compaction-batch-limit",
  "compaction-sleep-interval",
  "peer-skip-client-san-verification",
  "watch-progress-notify-interval",
  "warning-apply-duration",
  "warning-unary-request-duration",
  "bootstrap-defrag-threshold-megabytes",
  "max-learners",
  "memory-mlock",
  "snapshot-catchup-entries",
  "downgrade-check-time",
  "enable-distributed-tracing",
  "distributed-tracing-address",
  "distributed-tracing-service-name",
  "distributed-tracing-instance-id",
  "distributed-tracing-sampling-rate",
  "backend-bbolt-freelist-type",
] as const;

/** Flags that became feature gates in etcd 3.6. */
export const GATE_BY_EXPERIMENTAL: Readonly<Record<string, string>> = {
  "experimental-initial-corrupt-check": "InitialCorruptCheck",
  "experimental-compact-hash-check-enabled": "CompactHashCheck",
  "experimental-enable-lease-checkpoint": "LeaseCheckpoint",
  "experimental-enable-lease-checkpoint-persist": "LeaseCheckpointPersist",
  "experimental-txn-mode-write-with-shared-buffer": "TxnModeWriteWithSharedBuffer",
  "experimental-stop-grpc-service-on-defrag": "StopGRPCServiceOnDefrag",
  "experimental-set-member-localaddr": "SetMemberLocalAddr",
};

/** Flags of etcd 0.4 and of Go's tests, which every later etcd accepts and ignores. */
export const IGNORED_BY_ETCD: readonly string[] = [
  "cluster-active-size",
  "cluster-remove-delay",
  "cluster-sync-interval",
  "config",
  "force",
  "max-result-buffer",
  "max-retry-attempts",
  "peer-heartbeat-interval",
  "peer-election-timeout",
  "retry-interval",
  "snapshot",
  "v",
  "vv",
  "test.coverprofile",
  "test.outputdir",
];
