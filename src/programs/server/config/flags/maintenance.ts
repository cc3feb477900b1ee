/** Flags for compaction and other background work, and those that risk data. */
import type { FlagSpecs } from "./spec.ts";

const ALWAYS_COMPARED = "Holdfast compares the members' state digests continuously";

export const MAINTENANCE_FLAGS = {
  "auto-compaction-mode": {
    kind: "string",
    agreement: "effect",
    default: "periodic",
    help:
      "What history to keep: space for as much as fits the quota, periodic for a time, or " +
      "revision for a number of revisions. A fleet remembers its mode; a new one has space.",
  },
  "auto-compaction-retention": {
    kind: "string",
    agreement: "effect",
    default: "0",
    help:
      "History to retain: hours (1), a duration (30m), or a number of revisions. In space mode " +
      "it is the least to retain, 5m by default. Otherwise 0 disables automatic compaction.",
  },
  "compaction-batch-limit": {
    kind: "int",
    agreement: "none",
    default: "1000",
    help: "Maximum number of revisions deleted in one compaction batch.",
    zeroIsDefault: true,
    setting: "compactStepRecords",
  },
  "compaction-sleep-interval": {
    kind: "duration",
    agreement: "none",
    default: "1ms",
    help:
      "Shortest pause between two compaction batches. " +
      "It grows while compaction delays clients.",
    zeroIsDefault: true,
    setting: "compactRestMs",
  },
  "watch-progress-notify-interval": {
    kind: "duration",
    agreement: "value",
    default: "10m",
    help:
      "Interval between progress notifications to idle watches that asked for them. At least " +
      "100ms.",
    atLeast: "100ms",
    zeroIsDefault: true,
  },
  "corrupt-check-time": {
    kind: "duration",
    agreement: "none",
    default: "0s",
    help: "Interval between corruption checks across the cluster.",
    ignored: ALWAYS_COMPARED,
  },
  "compact-hash-check-time": {
    kind: "duration",
    agreement: "none",
    default: "1m",
    help: "Interval between the leader's checks of its followers' compaction hashes.",
    ignored: ALWAYS_COMPARED,
  },
  "downgrade-check-time": {
    kind: "duration",
    agreement: "none",
    default: "5s",
    help: "Interval between checks whether a downgrade has finished.",
    ignored: "Holdfast checks this at a fixed interval",
  },
  "bootstrap-defrag-threshold-megabytes": {
    kind: "uint",
    agreement: "none",
    default: "0",
    help: "Defragment at startup if that frees at least this many megabytes.",
    ignored: 'the store reuses free pages; run "etcdctl defrag" to shrink its file',
  },
  "feature-gates": {
    kind: "string",
    agreement: "none",
    help: "etcd's feature gates, as Name=true,Name=false. An unknown name gets a warning.",
    ignored:
      "Holdfast always checks for corruption and checkpoints leases, and the other gates " +
      "select code that only etcd has",
  },
} as const satisfies FlagSpecs;

export const UNSAFE_FLAGS = {
  "force-new-cluster": {
    kind: "bool",
    agreement: "none",
    default: "false",
    help: "Start a new one-member cluster from this member's data, removing all other members.",
  },
  "unsafe-no-fsync": {
    kind: "bool",
    agreement: "value",
    default: "false",
    help: "Do not sync writes to disk. A power failure loses acknowledged writes.",
  },
} as const satisfies FlagSpecs;
