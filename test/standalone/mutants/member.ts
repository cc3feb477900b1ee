/** Mutants in the member code around Raft: the disk, reads, proposals, snapshots and leases. */
import type { Mutant } from "./mutant.ts";

const ACKNOWLEDGED_EARLY = {
  file: "src/cluster/member/core/replication/storage-queue.ts",
  search: `      .then(() => this.#done(write))
      .catch(this.#broken);
  }`,
  replace: `      .catch(this.#broken);
    this.#done(write);
  }`,
};

export const MEMBER: readonly Mutant[] = [
  {
    name: "ack-before-fsync",
    story: "A follower acknowledges entries that are not on its disk yet.",
    patches: [ACKNOWLEDGED_EARLY],
    trial: { kind: "simulate", members: 3, faults: ["crash", "crashLeader", "crashAll", "blink"] },
  },
  {
    name: "14370-one-member-ack-before-fsync",
    story:
      "etcd 3.4 to 3.5.4: with one member an entry was applied, and its client answered, while it was still being written.",
    patches: [ACKNOWLEDGED_EARLY],
    trial: {
      kind: "simulate",
      members: 1,
      faults: ["crash", "crashInWrite"],
      traffic: { profile: "put-delete-lease" },
    },
  },
  {
    name: "submitted-write-sent-on",
    story: "A member that cannot serve invites the retry of a write that a leader may have.",
    patches: [
      {
        file: "src/cluster/member/core/replication/proposals.ts",
        search: "this.#open.select(({ term }) => term === 0)",
        replace: "this.#open.select()",
      },
    ],
    trial: { kind: "test", file: "test/simulated/cluster/failover.test.ts", name: "random faults" },
  },
  {
    name: "retry-not-recognized",
    story: "A cut-off member refuses a call again that has come back, so its client gives up.",
    patches: [
      {
        file: "src/api/rpc/failover/redirects.ts",
        search: "if (earlier.length === 0) return;",
        replace: "return;",
      },
    ],
    trial: {
      kind: "test",
      file: "test/simulated/cluster/failover.test.ts",
      name: "cut off for 5 s",
    },
  },
  {
    name: "refused-by-two-members",
    story: "Holdfast 0.7: when all links dropped, gRPC's one retry was refused by the next member.",
    patches: [
      {
        file: "src/api/rpc/failover/route.ts",
        search: "if (!isStall(state) || isPersistent) return",
        replace: "if (facts.mayMove) return",
      },
    ],
    trial: { kind: "test", file: "test/simulated/cluster/failover.test.ts", name: "links drop" },
  },
  {
    name: "forwarded-event-for-each-watch",
    story: "Holdfast 0.7: forwarded watches fetched each event once per watch, and starved Raft.",
    patches: [
      {
        file: "src/api/rpc/failover/repeated-events.ts",
        search: "if (bytes === 0) return true;",
        replace: "if (bytes >= 0) return true;",
      },
    ],
    trial: { kind: "test", file: "test/simulated/cluster/forwarding.test.ts", name: "200 watches" },
  },
  {
    name: "leadership-to-hung-disk",
    story: "Holdfast 0.7: when all disks stalled, a member that could not vote deposed the leader.",
    patches: [
      {
        file: "src/cluster/member/core/replication/ready-loop.ts",
        search:
          "if (!isProbing && !this.#storageQueue.probe(campaign)) this.#transfer = undefined;",
        replace: "campaign();",
      },
    ],
    trial: { kind: "test", file: "test/simulated/cluster/failover.test.ts", name: "all disks" },
  },
  {
    name: "forwarded-twice",
    story: "A member forwards a call that was forwarded to it, so calls can go in a loop.",
    patches: [
      {
        file: "src/api/rpc/failover/failover.ts",
        search: 'if (originOf(call) !== undefined) return "nobody";',
        replace: "",
      },
    ],
    trial: { kind: "test", file: "test/simulated/cluster/forwarding.test.ts", name: "second hop" },
  },
  {
    name: "forwarded-without-identity",
    story: "A forwarded call loses its client's token.",
    patches: [
      {
        file: "src/api/rpc/failover/forwarder.ts",
        search: '["token", "authorization"]',
        replace: '["authorization"]',
      },
    ],
    trial: { kind: "test", file: "test/simulated/cluster/forwarding.test.ts", name: "real caller" },
  },
  {
    name: "read-before-applied",
    story: "A linearizable read does not wait until its read index is applied.",
    patches: [
      {
        file: "src/cluster/member/core/replication/read-rounds.ts",
        search: "if (index <= this.#options.applied()) return this.#answer(round.reads);",
        replace: "if (index >= 0) return this.#answer(round.reads);",
      },
    ],
    trial: { kind: "simulate", members: 3 },
  },
  {
    name: "20418-read-confirmed-by-another-round",
    story:
      "etcd: after a pause of the process, the response to an earlier ReadIndex request confirmed a later read.",
    patches: [
      {
        file: "src/cluster/member/core/replication/read-rounds.ts",
        search: "const at = this.#rounds.findIndex((round) => round.context.equals(context));",
        replace: "const at = this.#rounds.length - 1;",
      },
    ],
    trial: {
      kind: "simulate",
      members: 3,
      faults: ["pause", "pauseLeader", "isolate", "slowLink"],
    },
  },
  {
    name: "proposed-again",
    story: "An unbound proposal is proposed again on a timer, and may be applied twice.",
    patches: [
      {
        file: "src/cluster/member/core/replication/proposals.ts",
        search:
          "for (const proposal of this.#open.select(isAbandoned)) this.refuse(proposal, error);",
        replace: `for (const proposal of this.#open.select(isAbandoned)) {
      if (error === undefined) continue;
      proposal.term = 0;
      this.#submitted -= 1;
      this.#queue.push(proposal);
    }`,
      },
    ],
    trial: {
      kind: "test",
      file: "test/simulated/cluster/proposing-again.test.ts",
      name: "knows no binding",
    },
  },
  {
    name: "18055-two-snapshots-at-once",
    story:
      "etcd: a second snapshot arrived while the first was being installed, and the member failed.",
    patches: [
      {
        file: "src/cluster/member/core/snapshot/snapshots.ts",
        search: 'if (this.#isTaken) throw new Error("another snapshot is being installed");',
        replace: "",
      },
    ],
    trial: {
      kind: "test",
      file: "test/simulated/cluster/snapshot.test.ts",
      name: "^snapshot: a second one arrives",
    },
  },
  {
    name: "20271-snapshot-during-defragmentation",
    story:
      "etcd: a snapshot was installed during a defragmentation, whose copy of the old store then replaced the new one.",
    patches: [
      {
        file: "src/cluster/member/core/store/local-store.ts",
        search: "await this.#defragmenting?.catch(() => undefined);",
        replace: "",
      },
    ],
    trial: {
      kind: "test",
      file: "test/simulated/cluster/snapshot.test.ts",
      name: "^snapshot: a defragmentation begins before",
    },
  },
  {
    name: "20271-defragmentation-during-snapshot",
    story: "The same race in the other order: the old store is defragmented while it is replaced.",
    patches: [
      {
        file: "src/cluster/member/core/snapshot/maintenance.ts",
        search: "await this.#options.snapshots.swapped();",
        replace: "",
      },
    ],
    trial: {
      kind: "test",
      file: "test/simulated/cluster/snapshot.test.ts",
      name: "^snapshot: a defragmentation begins during",
    },
  },
  {
    name: "13933-index-of-the-old-store",
    story:
      "etcd 3.5.0 to 3.5.2: the index that came with a snapshot was overwritten by the member's own older one.",
    patches: [
      {
        file: "src/cluster/member/core/snapshot/snapshots.ts",
        search: "storage.installSnapshot({ index, term });",
        replace: "storage.installSnapshot({ index: index - 1, term });",
      },
    ],
    trial: {
      kind: "simulate",
      members: 3,
      faults: ["fallBehind", "isolate"],
      settings: { snapshotCount: 5, snapshotCatchUpEntries: 0 },
    },
  },
  {
    name: "lease-early-after-election",
    story:
      "A new leader does not reset lease TTLs, although it cannot know when they were renewed.",
    patches: [
      {
        file: "src/state/lease/deadlines.ts",
        search: "let expiryMs = nowMs + extendMs + seconds * 1_000;",
        replace: "let expiryMs = nowMs + (seconds * 1_000) / 4;",
      },
    ],
    trial: {
      kind: "simulate",
      members: 3,
      faults: ["crashLeader", "moveLeader", "isolateLeader"],
      traffic: { profile: "put-delete-lease" },
    },
  },
  {
    name: "14571-permissions-not-restored-from-snapshot",
    story:
      "A member that catches up from a snapshot keeps the users and roles that it had before, and " +
      "grants what the others deny (https://github.com/etcd-io/etcd/issues/14571).",
    patches: [
      {
        file: "src/cluster/member/core/store/state-ref.ts",
        search: "this.#current = next;",
        replace: `this.#current = next;
    const { auth, authorizer } = previous.machine;
    Object.assign(next.machine, { auth, authorizer });`,
      },
    ],
    trial: { kind: "test", file: "test/simulated/cluster/auth.test.ts" },
  },
  {
    name: "lease-ended-by-deposed-leader",
    story: "A former leader keeps expiring leases that were renewed with the new leader.",
    patches: [
      {
        file: "src/cluster/member/core/runner.ts",
        search: "if (!raft.isLeader && lessor.isPrimary) lessor.demote();",
        replace: "",
      },
      {
        file: "src/cluster/member/core/replication/proposals.ts",
        search: "if (proposal.isLeaders && !isLeader) {",
        replace: "if (proposal.isLeaders && !isLeader && Number.isNaN(nowMs)) {",
      },
    ],
    trial: {
      kind: "simulate",
      members: 3,
      faults: ["moveLeader", "isolateLeader", "pauseLeader"],
      traffic: { profile: "put-delete-lease" },
    },
  },
  {
    name: "lease-keys-forgotten-by-restart",
    story:
      "After a restart, keys are not reattached to their lease, and outlive it on that member.",
    patches: [
      {
        file: "src/state/mvcc/restore.ts",
        search: "lease: isTombstone ? 0n : pair.lease,",
        replace: "lease: 0n,",
      },
    ],
    trial: { kind: "simulate", members: 3, traffic: { profile: "put-delete-lease" } },
  },
  {
    name: "lease-never-expires-under-new-leader",
    story: "A new leader never starts to expire leases.",
    patches: [
      {
        file: "src/state/lease/lessor.ts",
        search:
          "    this.#deadlines.startAll(this.#leases.values(), nowMs, extendMs, areCheckpointsStale);\n",
        replace: "",
      },
      // Disable the assertion, so that the checker has to find it.
      {
        file: "src/state/lease/lessor.ts",
        search: "assert(this.#deadlines.size === this.size,",
        replace: "assert(true,",
      },
    ],
    trial: { kind: "simulate", members: 3, traffic: { profile: "put-delete-lease" } },
  },
  {
    name: "replica-current-when-answered",
    story: "A replica counts its lag from the answer to its read, and not from the request.",
    patches: [
      {
        file: "src/cluster/member/features/replica/lag.ts",
        search: "this.#currentAtMs = nowMs;",
        replace: "this.#currentAtMs = this.#options.clock.monotonicMs();",
      },
    ],
    trial: { kind: "test", file: "test/simulated/cluster/replicas.test.ts", name: "its lag grows" },
  },
  {
    name: "replica-disk-raises-alarm",
    story: "A replica with a full disk raises NOSPACE, which etcd's tools blame on every member.",
    patches: [
      {
        file: "src/cluster/member/core/repair/disk-monitor.ts",
        search: "if (!replicas.includesSelf) alarms.diskLow(",
        replace: "alarms.diskLow(",
      },
    ],
    trial: {
      kind: "test",
      file: "test/simulated/cluster/replicas.test.ts",
      name: "reaches only the leader",
    },
  },
];
