/** Flags for one member's identity, storage, listeners and request limits. */
import { TXN_OPS_MAX } from "#base";
import type { FlagSpecs } from "./spec.ts";

export const MEMBER_FLAGS = {
  name: {
    kind: "string",
    agreement: "none",
    default: "default",
    help: "Name of this member. It must be unique in the cluster.",
  },
  "data-dir": {
    kind: "string",
    agreement: "none",
    path: "store",
    default: "${name}.etcd",
    help: "Path of the data directory.",
  },
  "wal-dir": {
    kind: "string",
    agreement: "none",
    path: "store",
    help:
      "Path of a dedicated directory for the write-ahead log (WAL). By default the WAL is in the " +
      "data directory.",
  },
  "listen-client-urls": {
    kind: "urls",
    agreement: "effect",
    default: "http://localhost:2379",
    help:
      "URLs to listen on for client traffic, gRPC and HTTP. Hosts must agree on whether one " +
      "serves the network without TLS.",
  },
  "listen-client-http-urls": {
    kind: "urls",
    agreement: "none",
    help:
      "URLs to listen on for HTTP client traffic. If set, --listen-client-urls serve only gRPC, " +
      "the health reports and the fleet's status.",
  },
  "listen-peer-urls": {
    kind: "urls",
    agreement: "none",
    default: "http://localhost:2380",
    help: "URLs to listen on for traffic from other members.",
  },
  "heartbeat-interval": {
    kind: "uint",
    agreement: "value",
    default: "100",
    help: "Milliseconds between heartbeats from the leader.",
    positive: true,
    setting: "heartbeatMs",
  },
  "election-timeout": {
    kind: "uint",
    agreement: "value",
    default: "1000",
    help:
      "Milliseconds without a heartbeat before a follower starts an election. At least 5 " +
      "heartbeat intervals, at most 50000.",
    positive: true,
    setting: "electionTimeoutMs",
  },
  "initial-election-tick-advance": {
    kind: "bool",
    agreement: "none",
    default: "true",
    help:
      "Shorten the first election timeout after a start, so that a cluster elects a leader " +
      "sooner.",
    setting: "electionTickAdvance",
  },
  "snapshot-count": {
    kind: "uint",
    agreement: "none",
    default: "10000",
    help: "Number of applied entries after which older Raft log entries are released.",
    zeroIsDefault: true,
    setting: "snapshotCount",
  },
  "snapshot-catchup-entries": {
    kind: "uint",
    agreement: "none",
    default: "5000",
    help:
      "Number of entries kept after the log is released, so that a slow follower can catch up " +
      "without a snapshot.",
    zeroIsDefault: true,
    setting: "snapshotCatchUpEntries",
  },
  "max-wals": {
    kind: "uint",
    agreement: "none",
    default: "5",
    help: "Number of WAL files to retain. 0 retains all.",
    setting: "walsMax",
  },
  "max-snapshots": {
    kind: "uint",
    agreement: "none",
    default: "5",
    help: "Number of snapshot files to retain.",
    ignored: "Holdfast keeps no snapshot files",
  },
  "quota-backend-bytes": {
    kind: "int",
    agreement: "effect",
    default: "0",
    help:
      "Store size in bytes above which the NOSPACE alarm is raised. 0 means 2 GiB; a negative " +
      "value disables the quota.",
    setting: "quotaBytes",
  },
  "backend-bbolt-freelist-type": {
    kind: "string",
    agreement: "none",
    default: "map",
    help: "Freelist type of the bbolt backend: array or map.",
    ignored: "Holdfast stores its data in LMDB, not bbolt",
  },
  "backend-batch-interval": {
    kind: "duration",
    agreement: "none",
    default: "0s",
    help: "Longest time between two commits to the store. 0 means 5s, and 100ms for a sole voter.",
    zeroIsDefault: true,
  },
  "backend-batch-limit": {
    kind: "int",
    agreement: "none",
    default: "0",
    help: "Number of operations that triggers a commit to the store. 0 means 10000.",
    zeroIsDefault: true,
  },
  "max-txn-ops": {
    kind: "uint",
    agreement: "value",
    default: String(TXN_OPS_MAX),
    help: "Maximum number of operations in one transaction.",
  },
  "max-request-bytes": {
    kind: "uint",
    agreement: "value",
    default: "1572864",
    help: "Maximum size of a client request in bytes.",
    positive: true,
    setting: "requestBytesMax",
  },
  "max-concurrent-streams": {
    kind: "uint",
    agreement: "none",
    default: "4294967295",
    help: "Maximum number of concurrent gRPC streams on one client connection.",
    zeroIsDefault: true,
  },
  "grpc-keepalive-min-time": {
    kind: "duration",
    agreement: "none",
    default: "5s",
    help:
      "Minimum interval between keepalive pings from a client. A client that pings more often is " +
      "disconnected. 0 means 5m.",
  },
  "grpc-keepalive-interval": {
    kind: "duration",
    agreement: "none",
    default: "2h",
    help:
      "Idle time after which the server pings a client. At least 1s. If this or " +
      "--grpc-keepalive-timeout is 0, both use their defaults.",
  },
  "grpc-keepalive-timeout": {
    kind: "duration",
    agreement: "none",
    default: "20s",
    help: "Time to wait for the response to a ping before the connection is closed.",
  },
  "socket-reuse-port": {
    kind: "bool",
    agreement: "none",
    default: "false",
    help: "Set SO_REUSEPORT on the listeners, so that other processes can bind the same ports.",
  },
  "socket-reuse-address": {
    kind: "bool",
    agreement: "none",
    default: "false",
    help:
      "Set SO_REUSEADDR on the listeners, so that a port in TIME_WAIT can be bound. Holdfast " +
      "always sets it.",
  },
  "enable-grpc-gateway": {
    kind: "bool",
    agreement: "value",
    default: "true",
    help: "Serve the v3 API as JSON over HTTP under /v3/.",
  },
  "raft-read-timeout": {
    kind: "duration",
    agreement: "none",
    default: "5s",
    help: "Read timeout on connections between members. At least 5s.",
    atLeast: "5s",
  },
  "raft-write-timeout": {
    kind: "duration",
    agreement: "none",
    default: "5s",
    help: "Write timeout on connections between members. At least 5s.",
    atLeast: "5s",
  },
  "memory-mlock": {
    kind: "bool",
    agreement: "none",
    default: "false",
    help: "Lock the store's pages in memory.",
    ignored: "Holdfast leaves the caching of store pages to the kernel",
  },
} as const satisfies FlagSpecs;
