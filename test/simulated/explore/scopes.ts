/** Bounds of an exploration: small enough to be exhaustive, and large enough to expose bugs. */
import { ConfChangeTransition } from "#raft";
import type { ExploreOptions } from "./explorer.ts";

export interface Scope {
  readonly name: string;
  readonly options: Omit<ExploreOptions, "depthMax" | "statesMax" | "secondsMax">;
}

const NOTHING = {
  termMax: 2,
  proposalsMax: 0,
  crashesMax: 0,
  duplicatesMax: 0,
  beatsMax: 0,
  separateWrites: false,
  preVote: false,
  appendBytesMax: 1_000,
  disks: [],
};

/** Removes two of three members at once, which requires joint consensus. */
const LEAVING = {
  term: 2,
  change: {
    transition: ConfChangeTransition.JOINT_EXPLICIT,
    changes: [2n, 3n].map((nodeId) => ({ type: 1, nodeId })),
    context: Buffer.alloc(0),
  },
};

export const SCOPES: readonly Scope[] = [
  /** Explores elections with crashes, concurrent candidates and duplicated messages. */
  { name: "votes", options: { ...NOTHING, termMax: 3, crashesMax: 2, duplicatesMax: 1 } },
  /** Logs: two former leaders each hold an entry that no other member has (thesis 3.6.2). */
  {
    name: "logs",
    options: {
      ...NOTHING,
      termMax: 5,
      appendBytesMax: 1,
      disks: [
        { term: 3, log: [2] },
        { term: 3, log: [] },
        { term: 3, log: [3] },
      ],
    },
  },
  /** Joint consensus: one member has applied the change, one has it in its log, one lacks it. */
  {
    name: "joint",
    options: {
      ...NOTHING,
      termMax: 4,
      crashesMax: 1,
      disks: [
        {
          term: 2,
          log: [LEAVING],
          applied: 1,
          config: { voters: [1n], votersOutgoing: [1n, 2n, 3n] },
        },
        { term: 2, log: [LEAVING] },
        { term: 2, log: [] },
      ],
    },
  },
  /** Writes that a crash loses before they reach the disk. */
  {
    name: "writes",
    options: { ...NOTHING, termMax: 2, proposalsMax: 1, crashesMax: 1, separateWrites: true },
  },
  /** All kinds of events together, to a smaller depth. */
  {
    name: "mixed",
    options: {
      ...NOTHING,
      termMax: 3,
      proposalsMax: 2,
      crashesMax: 1,
      duplicatesMax: 1,
      beatsMax: 1,
      preVote: true,
    },
  },
];
