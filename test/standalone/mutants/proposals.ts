/** Mutants that break the proof on which a write is proposed again. */
import type { Mutant } from "./mutant.ts";

const PROPOSALS_FILE = "src/cluster/member/core/replication/proposals.ts";
const LOOP_FILE = "src/cluster/member/core/replication/ready-loop.ts";
const SCENARIOS = "test/simulated/cluster/proposing-again.test.ts";

export const PROPOSALS: readonly Mutant[] = [
  {
    name: "double-write-binding-ignored",
    story: "A deposed leader passes on a proposal that its follower proposes again.",
    patches: [{ file: LOOP_FILE, search: "? message.logTerm :", replace: "? undefined :" }],
    trial: { kind: "simulate", members: 3, faults: ["pauseLeader", "isolate", "slowLink"] },
  },
  {
    name: "double-write-same-leader",
    story: "A member that leads again appends a proposal of its earlier term.",
    patches: [
      {
        file: PROPOSALS_FILE,
        search: "!(isLeader && proposal.boundTerm === term)",
        replace: "!isLeader",
      },
    ],
    trial: { kind: "test", file: SCENARIOS, name: "leads again" },
  },
  {
    name: "double-write-own-term",
    story: "A term's first entry is taken as proof against the proposals of that term.",
    patches: [{ file: PROPOSALS_FILE, search: "one.term < term", replace: "one.term <= term" }],
    trial: { kind: "simulate", members: 3, faults: ["pauseLeader", "isolate", "slowLink"] },
  },
  {
    name: "double-write-across-snapshot",
    story: "A proposal whose entry came in a snapshot is taken for lost.",
    patches: [
      {
        file: PROPOSALS_FILE,
        search: "index > this.#reachedIndex + 1",
        replace: "this.#reachedIndex < 0",
      },
    ],
    trial: { kind: "test", file: SCENARIOS, name: "snapshot" },
  },
  {
    name: "double-write-unbound",
    story: "A proposal is proposed again although etcd or an earlier release can pass it on.",
    patches: [
      {
        file: LOOP_FILE,
        search: "submitted(batch, term, isBound)",
        replace: "submitted(batch, term, true)",
      },
    ],
    trial: { kind: "test", file: SCENARIOS, name: "knows no binding" },
  },
];
