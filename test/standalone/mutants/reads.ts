/** Each mutant drops one condition under which a leader answers a follower's read at once. */
import type { Mutant, Trial } from "./mutant.ts";

const RAFT = "src/protocol/raft/raft.ts";
const DIRECTED: Trial = { kind: "test", file: "src/protocol/raft/follower-reads.test.ts" };
const TERM = "if (readTerm !== this.term) return false;";

export const READS: readonly Mutant[] = [
  {
    name: "follower-read-without-term",
    story: "A request without a term confirms itself, and so does a deposed leader's own.",
    patches: [{ file: RAFT, search: TERM, replace: "" }],
    trial: { kind: "explore", scope: "reads" },
  },
  {
    name: "follower-read-of-any-term",
    story: "A request from another term confirms the leader.",
    patches: [{ file: RAFT, search: TERM, replace: "if (readTerm === undefined) return false;" }],
    trial: DIRECTED,
  },
  {
    name: "follower-read-term-of-relay",
    story: "A member that relays a request adds its own term, in the name of the sender.",
    patches: [
      { file: RAFT, search: "confirms = message.from === this.id &&", replace: "confirms =" },
    ],
    trial: DIRECTED,
  },
  {
    name: "follower-read-before-own-term",
    story: "A new leader answers a follower before it knows what is committed.",
    patches: [
      {
        file: RAFT,
        search: "this.term)) {\n      if (this.#earlyReads",
        replace: "this.term) && message.readTerm !== this.term) {\n      if (this.#earlyReads",
      },
    ],
    trial: { kind: "explore", scope: "reads" },
  },
  {
    name: "follower-read-among-five",
    story: "Two of five voters serve reads, while the other three have a new leader.",
    patches: [{ file: RAFT, search: "tracker.quorumSize === 2 &&", replace: "" }],
    trial: { kind: "explore", scope: "reads-five" },
  },
  {
    name: "follower-read-of-non-voter",
    story: "A member that has lost its vote confirms the leader.",
    patches: [{ file: RAFT, search: "&& tracker.isVoter(from)", replace: "" }],
    trial: { kind: "explore", scope: "reads-removed-reader" },
  },
  {
    name: "follower-read-on-removed-leader",
    story: "A leader that was removed counts itself toward the quorum.",
    patches: [{ file: RAFT, search: "(from) && tracker.isVoter(this.id)", replace: "(from)" }],
    trial: { kind: "explore", scope: "reads-removed-leader" },
  },
  {
    name: "follower-read-in-joint",
    story: "In a joint configuration, a quorum of the incoming voters confirms a read.",
    patches: [
      { file: RAFT, search: "|| isJoint(tracker.config)) return false", replace: ") return false" },
      {
        file: RAFT,
        search: "tracker.quorumSize === 2",
        replace: "tracker.config.incoming.size <= 3",
      },
    ],
    trial: DIRECTED,
  },
  {
    name: "follower-read-during-change",
    story: "The leader skips the round although the voters are about to change.",
    patches: [{ file: RAFT, search: "this.#pendingConfIndex > this.log.applied ||", replace: "" }],
    trial: DIRECTED,
  },
  {
    name: "follower-read-of-earlier-boot",
    story: "A request without a boot epoch counts, although its sender's disk may be an old copy.",
    patches: [
      {
        file: "src/cluster/integrity/rollback-detector.ts",
        search: "|| readTerm !== undefined",
        replace: "",
      },
    ],
    trial: { kind: "test", file: "test/simulated/cluster/follower-reads.test.ts" },
  },
];
