/** Flags that etcd does not have, and those that control the program itself. */
import { COMPAT_DEFAULT } from "#host/etcd-version";
import { PRIORITY_DEFAULT } from "#base";
import type { FlagSpecs } from "./spec.ts";

export const HOLDFAST_FLAGS = {
  zone: {
    kind: "string",
    agreement: "none",
    help:
      "Failure domain of this host, such as a rack or a site. `holdfast health` says whether the " +
      "cluster survives the loss of each zone, and a fleet spreads its voters over zones.",
  },
  replica: {
    kind: "bool",
    agreement: "none",
    default: "false",
    help:
      "Serve all requests without a vote. Add the member with `member add --learner` first. A " +
      "fleet uses --voter-zones instead.",
    setting: "isReplica",
  },
  "backup-location": {
    kind: "string",
    agreement: "effect",
    path: "output",
    help:
      "Directory or s3://BUCKET/PREFIX for scheduled backups. Backups are disabled unless it is " +
      "set.",
  },
  "backup-compression": {
    kind: "string",
    agreement: "none",
    default: "auto",
    help: "Compression of new backups. auto is zstd in a bucket and none in a directory.",
    choices: ["auto", "zstd", "none"],
  },
  "backup-encrypt-to": {
    kind: "list",
    agreement: "value",
    help:
      "age recipients (public keys) to encrypt new backups to. Any one of their identities " +
      "decrypts them. The flag may be repeated.",
    accumulates: true,
  },
  "backup-instance-metadata": {
    kind: "bool",
    agreement: "none",
    default: "false",
    help: "Let the credentials for a backup bucket come from EC2 instance metadata.",
  },
  "backup-period": {
    kind: "duration",
    agreement: "value",
    default: "15m",
    help:
      "Interval between backup snapshots of the store. If it is not set, the default applies for " +
      "each 2 GiB of the store, up to 6h.",
    positive: true,
  },
  "backup-log-period": {
    kind: "duration",
    agreement: "value",
    default: "10s",
    help: "Interval at which new WAL entries are archived to the backup location.",
    positive: true,
  },
  "backup-retention": {
    kind: "string",
    agreement: "value",
    help:
      "How far back every revision can be restored, then how long to keep hourly, daily, weekly " +
      "and monthly snapshots; or forever. The default is 24h for a directory, and " +
      "24h,hourly=7d,daily=30d for a bucket.",
    takesNanoseconds: true,
  },
  "initial-restore-from": {
    kind: "string",
    agreement: "none",
    help:
      "Backup location, or snapshot file, to restore from when the first member of a cluster " +
      "starts with an empty data directory.",
  },
  "initial-restore-identity": {
    kind: "string",
    agreement: "none",
    help:
      "File with the age identity that decrypts the backups in --initial-restore-from. It is " +
      "read only for a restore.",
  },
  "leader-priority": {
    kind: "uint",
    agreement: "none",
    default: String(PRIORITY_DEFAULT),
    help:
      "Leadership moves to the healthy member with the highest priority, from 0 to 1000. A " +
      "member with 0 leads only while no other can.",
    maximum: 1_000,
    setting: "leaderPriority",
  },
  "memory-limit": {
    kind: "string",
    agreement: "none",
    default: "auto",
    help:
      "Memory to stay below, such as 512MiB or 4GiB, not counting the page cache. auto is the " +
      "limit of the container or systemd unit, if it has one. off ignores that limit.",
  },
  "rollback-protection": {
    kind: "string",
    agreement: "value",
    default: "detect",
    help:
      "Protection against a disk that was rolled back: detect, or strict to also withhold votes " +
      "after a start until enough peers have confirmed the disk is current.",
    choices: ["detect", "strict"],
    setting: "rollbackProtection",
  },
  "value-compression": {
    kind: "bool",
    agreement: "none",
    default: "false",
    help: "Compress values in this member's store.",
    setting: "compressesValues",
  },
  "witness-dir": {
    kind: "string",
    agreement: "none",
    path: "store",
    help:
      "Directory on another volume that records this member's progress, so that it can detect a " +
      "disk rollback without peers.",
    createsPath: true,
  },
  compat: {
    kind: "string",
    default: COMPAT_DEFAULT,
    agreement: "value",
    help:
      "etcd version to report and to behave as: 3.4 to 3.8. By default 3.7, or the version of an " +
      "imported data directory or a newer cluster that it joins.",
  },
  "config-file": {
    kind: "string",
    agreement: "none",
    path: "input",
    help:
      "Path of a YAML or JSON configuration file. If set, other flags and environment variables " +
      "are ignored.",
  },
  version: {
    kind: "bool",
    agreement: "none",
    default: "false",
    help: "Print the version and exit.",
  },
} as const satisfies FlagSpecs;
