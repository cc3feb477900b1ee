/** Mutants in the forwarding of calls to another member. */
import type { Mutant, Trial } from "./mutant.ts";

const FORWARDER = "src/api/rpc/failover/forwarder.ts";
const WATCHES = "src/api/rpc/failover/forwarded-watches.ts";
const ADVANCE = "this.#advance([watch], revision + 1);";

const OUTAGES: Trial = {
  kind: "simulate",
  members: 3,
  faults: [],
  hasForwarding: true,
  traffic: { profile: "put", restMaxMs: 110, timeoutMs: 1_000 },
  profile: { clients: 8 },
};

export const FORWARDING: readonly Mutant[] = [
  {
    name: "forwarded-write-sent-again",
    story: "A forwarded write whose link broke is sent again, although it may have been applied.",
    patches: [{ file: FORWARDER, search: "(isWrite && !isRefused)", replace: "false" }],
    trial: OUTAGES,
  },
  {
    name: "forwarded-watch-resumes-early",
    story: "A watch that leaves the member that served it gets its last revision again.",
    patches: [{ file: WATCHES, search: ADVANCE, replace: "this.#advance([watch], revision);" }],
    trial: OUTAGES,
  },
  {
    name: "forwarded-watch-resumes-late",
    story: "A watch that leaves the member that served it skips a revision.",
    patches: [{ file: WATCHES, search: ADVANCE, replace: "this.#advance([watch], revision + 2);" }],
    trial: OUTAGES,
  },
  {
    name: "forwarded-revision-forgotten",
    story:
      "A member serves reads from its store, which is older than a response that it forwarded.",
    patches: [
      {
        file: "src/api/rpc/failover/seen-revisions.ts",
        search: "this.#highest = Math.max(this.#highest, revision);",
        replace: "",
      },
    ],
    trial: OUTAGES,
  },
];
