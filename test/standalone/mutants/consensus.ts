/** Mutants with typical bugs of Raft implementations. */
import type { Mutant } from "./mutant.ts";

const RAFT = "src/protocol/raft/raft.ts";

export const CONSENSUS: readonly Mutant[] = [
  {
    name: "vote-not-persisted",
    story: "A member forgets its vote in a crash, and votes again in the same term.",
    patches: [
      {
        file: "src/protocol/raft/raw-node.ts",
        search: "        message.vote = hardState.vote;",
        replace: "        message.vote = NONE;",
      },
    ],
    trial: { kind: "explore", scope: "votes" },
  },
  {
    name: "vote-forgotten-in-storm",
    story: "The WAL does not persist votes, so a restarted member can vote twice in a term.",
    patches: [
      {
        file: "src/cluster/member/core/replication/storage-queue.ts",
        search: "vote: message.vote, commit",
        replace: "vote: 0n, commit",
      },
    ],
    trial: { kind: "simulate", members: 3, faults: ["electionStorm", "blink", "crash"] },
  },
  {
    name: "vote-twice",
    story: "A member grants its vote to several candidates in one term.",
    patches: [
      {
        file: RAFT,
        search: "      (this.vote === NONE && this.lead === NONE) ||",
        replace: "      this.lead === NONE ||",
      },
    ],
    trial: { kind: "explore", scope: "votes" },
  },
  {
    name: "vote-for-older-log",
    story: "A candidate that lacks committed entries wins an election.",
    patches: [
      {
        file: RAFT,
        search: "const grants = canVote && this.log.isUpToDate(message.index, message.logTerm);",
        replace: "const grants = canVote;",
      },
    ],
    trial: { kind: "simulate", members: 3 },
  },
  {
    name: "commit-old-term-by-counting",
    story:
      "A leader commits an entry of an earlier term by counting replicas (thesis 3.6.2, figure 3.7).",
    patches: [
      {
        file: "src/protocol/raft/log.ts",
        search: "if (index <= this.committed || !this.matchesTerm(index, term)) return false;",
        replace: "if (index <= this.committed) return false;",
      },
    ],
    trial: { kind: "explore", scope: "logs" },
  },
  {
    name: "no-step-down-for-higher-term",
    story:
      "A member whose term ran ahead while it was cut off never makes the leader step down, and so never rejoins.",
    patches: [
      {
        file: RAFT,
        search: "if (fromLeader && (this.#checkQuorum || this.#options.preVote === true)) {",
        replace: "if (fromLeader && this.term < 0) {",
      },
    ],
    trial: {
      kind: "simulate",
      members: 3,
      faults: ["isolate", "isolateLeader", "oneWay"],
      settings: { preVote: false },
    },
  },
  {
    name: "read-index-without-quorum",
    story: "A deposed leader still serves linearizable reads.",
    patches: [
      {
        file: RAFT,
        search: "if (this.#isLeaseBased || isAlone || this.isConfirmedBy(message)) {",
        replace: "if (this.id !== 0n) {",
      },
    ],
    trial: {
      kind: "test",
      file: "test/simulated/cluster/writes.test.ts",
      name: "^get: on a deposed leader",
    },
  },
  {
    name: "read-before-own-term",
    story:
      "A new leader answers reads before it has committed an entry of its term: it does not know yet what is committed.",
    patches: [
      {
        file: RAFT,
        search: `    if (!this.log.matchesTerm(this.log.committed, this.term)) {
      if (this.#earlyReads`,
        replace: `    if (this.id === 0n) {
      if (this.#earlyReads`,
      },
    ],
    trial: { kind: "simulate", members: 3, faults: ["crashLeader", "moveLeader", "isolateLeader"] },
  },
  {
    name: "stale-snapshot",
    story: "A member installs a snapshot that is older than its commit index.",
    patches: [
      {
        file: RAFT,
        search: "    if (index <= this.log.committed) return false;\n    const isMember",
        replace: "    const isMember",
      },
    ],
    trial: { kind: "test", file: "src/protocol/raft/safety.prop.test.ts" },
  },
  {
    name: "learner-counts-as-voter",
    story: "A learner's acknowledgements count toward the quorum.",
    patches: [
      {
        file: "src/protocol/raft/tracker.ts",
        search: "    return jointCommitted(this.config, this);",
        replace: `    const all = new Set([...this.config.incoming, ...this.config.learners]);
    const most = [...all].map((id) => this.acknowledged(id) ?? 0).sort((a, b) => b - a);
    return most[Math.floor(this.config.incoming.size / 2)] ?? 0;`,
      },
    ],
    trial: {
      kind: "test",
      file: "test/simulated/cluster/membership.test.ts",
      name: "^learner: cut off with the leader",
    },
  },
  {
    name: "joint-quorum-of-one-half",
    story: "In a joint configuration, a majority of the incoming voters alone is enough.",
    patches: [
      {
        file: "src/protocol/raft/quorum.ts",
        search: "return Math.min(incoming, majorityCommitted(voters.outgoing, by));",
        replace: "return incoming;",
      },
    ],
    trial: { kind: "explore", scope: "joint" },
  },
  {
    name: "append-without-previous",
    story: "A follower appends entries without checking that the preceding entry matches.",
    patches: [
      {
        file: "src/protocol/raft/log.ts",
        search: "if (!this.matchesTerm(prevIndex, prevTerm)) return undefined;",
        replace: "if (prevIndex > this.lastIndex()) return undefined;",
      },
    ],
    trial: { kind: "explore", scope: "logs" },
  },
  {
    name: "heartbeat-commits-too-much",
    story:
      "Heartbeats carry a commit index beyond the follower's match index, where its log may differ.",
    patches: [
      {
        file: RAFT,
        search: "message.commit = Math.min(progress.match, this.log.committed);",
        replace: "message.commit = this.log.committed;",
      },
    ],
    trial: { kind: "simulate", members: 3 },
  },
];
