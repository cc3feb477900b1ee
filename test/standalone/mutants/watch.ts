/** Mutants in watches: which events are delivered, and in which order. */
import type { Mutant } from "./mutant.ts";

const HUB = "src/state/watch/hub.ts";
const SHORT_LOGS = { snapshotCount: 5, snapshotCatchUpEntries: 0 };
const SNAPSHOTS = ["fallBehind", "isolate"] as const;

export const WATCH: readonly Mutant[] = [
  {
    name: "15220-progress-ahead-of-events",
    story:
      "etcd 3.5.7: a requested progress notification reported a revision whose events had not been sent.",
    patches: [
      {
        file: HUB,
        search: `    const revision = this.#live.deliveredRevision;
    if (stream.behind.length > 0 || stream.isBlocked || this.#isPaused()) return false;
    if (revision < stream.progressTarget || revision < stream.sentRevision) return false;`,
        replace: `    const revision = this.#store.currentRevision;
    if (this.#isPaused()) return false;`,
      },
    ],
    trial: { kind: "simulate", traffic: { slowness: 0.4 } },
  },
  {
    name: "15271-back-in-time-after-snapshot",
    story: "etcd 3.5.7: on a member that installed a snapshot, watches received duplicate events.",
    patches: [
      {
        file: HUB,
        search: `        if (watch.nextRevision < lo) watch.nextRevision = lo;
        if (watch.nextRevision <= this.#live.handedRevision) watch.stream.fallBehind(watch);`,
        replace: `        watch.nextRevision = Math.max(1, Math.min(watch.nextRevision, lo) - 10);
        watch.stream.fallBehind(watch);`,
      },
    ],
    trial: { kind: "simulate", members: 3, faults: SNAPSHOTS, settings: SHORT_LOGS },
  },
  {
    name: "17247-buffered-record-read-twice",
    story:
      "etcd, before 3.6: a scan found a record both in the write buffer and in the store, so a watch that read history received its event twice.",
    patches: [
      {
        file: "test/support/fakes/memory-backend.ts",
        search:
          "return scanTable(this.#visible, this.storage, { table, lo, hi, limit, bytesMax });",
        replace: `const rows = scanTable(this.#visible, this.storage, { table, lo, hi, limit, bytesMax });
    const isBuffered = table === "key" && this.overlayBytes > 0;
    const stale = isBuffered ? tableOf(this.storage.tables, table).keys.at(-1) : undefined;
    return rows.flatMap((row) => (row.key.latin1Slice() === stale ? [row, row] : [row]));`,
      },
    ],
    trial: { kind: "simulate", members: 3, traffic: { profile: "kubernetes" } },
  },
  {
    name: "20221-future-watch-lowered-by-snapshot",
    story:
      "etcd: a watch of a future revision began too early when its member installed a snapshot.",
    patches: [
      {
        file: HUB,
        search: "if (watch.nextRevision < lo) watch.nextRevision = lo;",
        replace: "watch.nextRevision = lo;",
      },
    ],
    trial: {
      kind: "simulate",
      members: 3,
      faults: SNAPSHOTS,
      settings: SHORT_LOGS,
      profile: { watchOffsetMin: 50, watchOffsetMax: 100, watchers: 8 },
    },
  },
  {
    name: "watch-not-told-of-snapshot",
    story:
      "Watches are not told that a snapshot has replaced the store: they miss its events (etcd 8411).",
    patches: [
      {
        file: HUB,
        search: "    this.#sendBehind(lo);\n    this.#announce();",
        replace: "    if (lo < 0) this.#announce();",
      },
    ],
    trial: { kind: "simulate", members: 3, faults: SNAPSHOTS, settings: SHORT_LOGS },
  },
  {
    name: "17529-slow-reader-loses-events",
    story:
      "etcd 3.5.12: a watch whose stream was full for a while skipped the events that it could not be sent.",
    patches: [
      {
        file: "src/state/watch/live.ts",
        search:
          "      if (watch.nextRevision < list.firstRevision) watch.nextRevision = list.firstRevision;\n",
        replace: "      watch.nextRevision = revision + 1;\n",
      },
    ],
    trial: { kind: "simulate", traffic: { profile: "kubernetes", slowness: 0.4 } },
  },
  {
    name: "watch-twice-after-catching-up",
    story: "A watch that has caught up receives its last events again from the live queue.",
    patches: [
      {
        file: "src/state/watch/delivery.ts",
        search: "    if (watch.nextRevision > list.firstRevision) {",
        replace: "    if (watch.nextRevision > list.firstRevision + 1_000_000) {",
      },
      // Disable the assertion, so that the checker has to find it.
      {
        file: "src/state/watch/delivery.ts",
        search: "assert(first.revision >= watch.nextRevision,",
        replace: "assert(true,",
      },
    ],
    trial: { kind: "simulate", traffic: { slowness: 0.4 } },
  },
  {
    name: "watch-transaction-torn",
    story: "History is read in slices that end in the middle of a transaction.",
    patches: [
      {
        file: "src/state/mvcc/stored-changes.ts",
        search: `      if (next !== main) {
        if (count >= maxChanges || bytes >= CHANGES_BYTES_MAX) return found;`,
        replace: `      if (count >= maxChanges || bytes >= CHANGES_BYTES_MAX) return found;
      if (next !== main) {`,
      },
    ],
    trial: {
      kind: "simulate",
      traffic: { profile: "txn", restMaxMs: 60, keys: 30 },
      profile: { watchOffsetMin: -2_000, watchers: 6, compactEveryMs: 0, clients: 8 },
    },
  },
  {
    name: "watch-previous-is-present",
    story: "prev_kv holds the current value instead of the previous one.",
    patches: [
      {
        file: "src/state/watch/events.ts",
        search: "    const before = this.revision - 1;\n",
        replace: "    const before = this.revision;\n",
      },
    ],
    trial: { kind: "simulate" },
  },
];
