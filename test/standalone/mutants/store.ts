/** Mutants in the store: commit order, applying entries, and compaction. */
import type { Mutant } from "./mutant.ts";

const BACKEND = "test/support/fakes/memory-backend.ts";
const CRASHES = ["crash", "crashLeader", "blink", "crashAll", "kill"] as const;

const DELETION_DROPPED = {
  file: "src/state/mvcc/key-index.ts",
  search: "const isGone = slots.version(slot) === 0 && main < revision;",
  replace: "const isGone = slots.version(slot) === 0 && main <= revision;",
};

export const STORE: readonly Mutant[] = [
  {
    name: "store-commit-without-sync",
    story:
      "A commit counts as durable before it is synced, so the WAL is purged of entries that a power loss takes from the store. Its test needs root.",
    patches: [
      {
        file: "src/storage/backend/lmdb-env.ts",
        search: 'noSync: mode === "draft",',
        replace: "noSync: true,",
      },
    ],
    trial: {
      kind: "test",
      file: "test/process/robustness/power-loss.test.ts",
      name: "a store",
      isLong: true,
    },
  },
  {
    name: "acknowledged-before-the-disk-flushed",
    story:
      "A member acknowledges writes that are only in a cache, and a power loss takes them. Its test needs root.",
    patches: [
      { file: "src/foundation/host/files/disk.ts", search: " | fs.constants.O_DSYNC", replace: "" },
    ],
    trial: {
      kind: "test",
      file: "test/process/robustness/torn-disk.test.ts",
      name: "the first start",
      isLong: true,
    },
  },
  {
    name: "13766-index-before-its-effects",
    story:
      "etcd 3.5.0 to 3.5.2: a commit wrote the newest applied index, with the effects of an older one. After a crash the entries between were never applied on that member.",
    patches: [
      {
        file: BACKEND,
        search: "this.storage.write(batch.operations, batch.applied);",
        replace: "this.storage.write(batch.operations, this.applied);",
      },
    ],
    trial: { kind: "simulate", members: 3, faults: CRASHES, traffic: { restMaxMs: 60 } },
  },
  {
    name: "14685-defragment-without-index",
    story:
      "etcd 3.5.0 to 3.5.5: a defragmentation wrote effects without their index. After a crash they were applied twice.",
    patches: [
      {
        file: BACKEND,
        search: "async defragment(): Promise<void> {}",
        replace: `async defragment(): Promise<void> {
    for (const batch of this.#sealed) this.storage.write(batch.operations, this.storage.applied);
    this.storage.write(this.#operations, this.storage.applied);
  }`,
      },
    ],
    trial: { kind: "simulate", faults: ["defragment", ...CRASHES], traffic: { restMaxMs: 60 } },
  },
  {
    name: "14382-alarm-without-index",
    story:
      "etcd 3.5.3 and 3.5.4: entries about alarms did not move the applied index, and were applied again.",
    patches: [
      {
        file: "src/state/apply/machine.ts",
        search: `this.#assertRevision(revision, outcome);
    this.#setApplied(index, term, request);
    return outcome;`,
        replace: `this.#assertRevision(revision, outcome);
    if (request.operation.kind !== "alarm") this.#setApplied(index, term, request);
    return outcome;`,
      },
    ],
    trial: { kind: "simulate", members: 3 },
  },
  {
    name: "index-behind-its-effects",
    story:
      "A commit writes an index that is older than the effects: after a crash an entry is applied twice.",
    patches: [
      {
        file: BACKEND,
        search: "this.storage.write(batch.operations, batch.applied);",
        replace: `const { index, term } = batch.applied;
    this.storage.write(batch.operations, { index: Math.max(0, index - 1), term });`,
      },
    ],
    trial: { kind: "simulate", faults: CRASHES },
  },
  {
    name: "apply-depends-on-who-asked",
    story: "The proposing member applies an entry differently from the others.",
    patches: [
      {
        file: "src/state/apply/machine.ts",
        search:
          "if (put.lease !== 0n && !this.#lessor.has(put.lease)) return errors.LeaseNotFound;",
        replace: `if (put.lease !== 0n && (!isWaited || !this.#lessor.has(put.lease))) {
      return errors.LeaseNotFound;
    }`,
      },
    ],
    trial: { kind: "simulate", members: 3, traffic: { profile: "put-delete-lease" } },
  },
  {
    name: "17780-revision-lowered-by-compaction",
    story:
      "etcd 3.5.13: the newest revisions were deletions, and compacted; after a crash the store took a lower revision for its newest.",
    patches: [
      DELETION_DROPPED,
      {
        file: "src/state/mvcc/restore.ts",
        search: "currentRevision = Math.max(1, restored.lastRevision, compaction.revision);",
        replace: "currentRevision = Math.max(1, restored.lastRevision);",
      },
    ],
    trial: {
      kind: "simulate",
      members: 1,
      faults: ["crash", "kill", "blink"],
      traffic: { profile: "delete", keys: 3, restMaxMs: 500 },
      // No watchers, because the watch check would catch the lost deletion first.
      profile: { compactKeep: 1, compactEveryMs: 200, watchers: 0, clients: 2 },
    },
  },
  {
    name: "19179-unfinished-compaction-forgotten",
    story:
      "etcd 3.5.17: after a crash in the middle of a compaction the member forgot the compacted revision.",
    patches: [
      {
        file: "src/state/mvcc/compaction.ts",
        search: `    this.revision = Math.max(scheduled, finished);
    this.scrubbedRevision = this.revision;
    this.isRunning = scheduled > finished;`,
        replace: "    this.revision = finished;",
      },
    ],
    trial: {
      kind: "simulate",
      members: 3,
      faults: ["crash", "kill", "blink", "crashAll"],
      settings: { compactStepRecords: 1, compactRestMs: 200 },
      traffic: { profile: "kubernetes-create-delete", keys: 10 },
    },
  },
  {
    name: "18089-deletion-dropped-at-its-revision",
    story:
      "etcd 3.5.12: compaction at the revision of a deletion removed it, and a watch from that revision missed it.",
    patches: [DELETION_DROPPED],
    trial: {
      kind: "simulate",
      traffic: { profile: "delete", keys: 3 },
      profile: { compactEveryMs: 100, compactKeep: 1, watchOffsetMin: -5, watchOffsetMax: 5 },
    },
  },
  {
    name: "compacted-revisions-still-served",
    story: "A compaction is acknowledged, and older revisions can still be read.",
    patches: [
      {
        file: "src/state/mvcc/range.ts",
        search: '  if (query.revision < compactRevision) return "compacted";\n',
        replace: "",
      },
      {
        file: "src/state/mvcc/range-cursor.ts",
        search: "return this.revision < this.#host.compaction.scrubbedRevision;",
        replace: "return false;",
      },
    ],
    trial: { kind: "simulate", members: 3 },
  },
  {
    name: "18667-compacted-read-in-transaction",
    story:
      "etcd: a transaction that read a compacted revision was refused by one member and applied by another.",
    patches: [
      {
        file: "src/state/apply/txn.ts",
        search: "return checkRange(this.#store, operation.range);",
        replace: "return this.#records && checkRange(this.#store, operation.range);",
      },
    ],
    trial: { kind: "simulate", members: 3, traffic: { profile: "txn" } },
  },
];
