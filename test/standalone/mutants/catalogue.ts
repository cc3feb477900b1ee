/** Each mutant brings back a defect that etcd has or had, and that Holdfast once shared. */
import type { Mutant } from "./mutant.ts";

export const CATALOGUE: readonly Mutant[] = [
  {
    name: "misaddressed-message-forbidden",
    story: "A message for another member gets 403, so an etcd sender exits as removed.",
    patches: [
      {
        file: "src/cluster/peer/router.ts",
        search: 'Refused(412, "the message is',
        replace: 'Refused(403, "the message is',
      },
    ],
    trial: { kind: "test", file: "src/cluster/peer/streams.test.ts", name: "PE-23" },
  },
  {
    name: "commit-not-recovered",
    story: "After a torn write, a member campaigns with voters that are two changes old.",
    patches: [
      { file: "src/protocol/raft/raw-node.ts", search: "this.raft.recoverCommit();", replace: "" },
    ],
    trial: { kind: "test", file: "src/protocol/raft/unapplied-change.test.ts" },
  },
  {
    name: "lease-keys-within-entry",
    story: "A lease's keys are listed while an entry has deleted only some of them.",
    patches: [
      {
        file: "src/cluster/member/features/leases/lease-service.ts",
        search: "withKeys && current.entryEnd",
        replace: "false && current.entryEnd",
      },
    ],
    trial: { kind: "test", file: "test/simulated/cluster/large-entry.test.ts", name: "are listed" },
  },
  {
    name: "wal-purge-unsynced",
    story: "A power loss during a purge leaves a gap between the WAL's segments.",
    patches: [
      {
        file: "src/storage/wal/wal.ts",
        search: "await this.#disk.syncDirectory(this.#directory);\n      removed.push",
        replace: "removed.push",
      },
    ],
    trial: { kind: "test", file: "src/storage/wal/wal.test.ts", name: "Wal.purge" },
  },
  {
    name: "store-name-unsynced",
    story: "A power loss takes away a new store's file, with all that was committed to it.",
    patches: [
      {
        file: "src/storage/backend/store-writer.ts",
        search: "await syncPath(dirname(options.path));",
        replace: "",
      },
    ],
    trial: { kind: "test", file: "src/storage/backend/lmdb-backend.test.ts", name: "syncs the" },
  },
  {
    name: "v2-condition-ignored",
    story: "A v2 write with a misspelled condition is applied unconditionally.",
    patches: [
      {
        file: "src/api/v2http/key-request.ts",
        search: "refuseIgnoredConditions(form, method);",
        replace: "",
      },
    ],
    trial: { kind: "test", file: "test/simulated/service/v2.test.ts", name: "misspelled" },
  },
  {
    name: "proclaim-without-revision",
    story: "A Proclaim without a revision creates a key, and tells its sender that it leads.",
    patches: [
      {
        file: "src/api/rpc/concurrency.ts",
        search: "place.createRevision === 0",
        replace: "false",
      },
    ],
    trial: { kind: "test", file: "test/simulated/service/etcd-defects.test.ts", name: "Proclaim" },
  },
  {
    name: "snapshot-above-its-term",
    story: "A deposed leader sends a snapshot that has entries of its successor's term.",
    patches: [
      {
        file: "src/cluster/member/core/snapshot/snapshots.ts",
        search: "applied.term > message.term",
        replace: "false",
      },
    ],
    trial: { kind: "test", file: "src/cluster/member/core/snapshot/snapshots.test.ts" },
  },
  {
    name: "empty-response-expires-lease",
    story: "An empty response from the leader's peer URL tells a client that its lease is gone.",
    patches: [
      {
        file: "src/cluster/peer/forwarded-requests.ts",
        search: "(id !== leaseId)",
        replace: "(false)",
      },
    ],
    trial: { kind: "test", file: "src/cluster/peer/forwarded-requests.test.ts", name: "an empty" },
  },
  {
    name: "change-claimed-by-id",
    story: "A removal is reported as done because another member's change had its request ID.",
    patches: [
      {
        file: "src/cluster/member/core/cluster/cluster-changes.ts",
        search: "nodeId !== own.nodeId",
        replace: "false",
      },
    ],
    trial: {
      kind: "test",
      file: "src/cluster/member/core/cluster/cluster-changes.test.ts",
      name: "same request ID",
    },
  },
  {
    name: "resumed-wal-unsynced",
    story: "A restarted member acknowledges entries that are only in the page cache.",
    patches: [
      {
        file: "src/storage/wal/open.ts",
        search: "tail.offset));\n  await file.sync();",
        replace: "tail.offset));",
      },
    ],
    trial: { kind: "test", file: "src/storage/wal/open.test.ts", name: "left records unsynced" },
  },
];
