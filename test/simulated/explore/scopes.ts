/** Bounds of an exploration: small enough to be exhaustive, and large enough to expose bugs. */
import { ConfChangeTransition } from "#raft";
import { ConfChangeType, type ConfChangeV2 } from "#wire";
import type { ExploreOptions } from "./explorer.ts";

export interface Scope {
  readonly name: string;
  readonly options: Omit<ExploreOptions, "depthMax" | "statesMax" | "secondsMax">;
}

const NOTHING = {
  voters: [1n, 2n, 3n],
  learners: [],
  prelude: [],
  changes: [],
  readsMax: 0,
  separateApplies: false,
  termMax: 2,
  proposalsMax: 0,
  crashesMax: 0,
  duplicatesMax: 0,
  beatsMax: 0,
  separateWrites: false,
  preVote: false,
  commitInVotes: false,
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

function changeOf(type: number, ...ids: bigint[]): ConfChangeV2 {
  const { AUTO, JOINT_EXPLICIT } = ConfChangeTransition;
  const changes = ids.map((nodeId) => ({ type, nodeId }));
  return { transition: ids.length > 1 ? JOINT_EXPLICIT : AUTO, changes, context: Buffer.alloc(0) };
}

const { ADD_NODE, REMOVE_NODE } = ConfChangeType;
/** Member 1 leads, and may be deposed once. One read may begin at any time. */
const READING = { ...NOTHING, prelude: [{ kind: "campaign" }], termMax: 3, readsMax: 1 } as const;
/** Member 2 reads through member 1, while the others elect member 3. */
const DEPOSED = { ...READING, readers: [2n], candidates: [3n] };

const READS: readonly Scope[] = [
  /** A write, an election and a read, in every order. Members 2 and 3 are alike. */
  { name: "reads", options: { ...READING, proposalsMax: 1, candidates: [3n] } },
  /** Requests and responses that come twice, or two terms late. */
  {
    name: "reads-repeated",
    options: { ...READING, termMax: 4, readsMax: 2, duplicatesMax: 1, readers: [2n] },
  },
  /** A crash loses a term or a vote that had not reached the disk. */
  {
    name: "reads-crashes",
    options: { ...DEPOSED, crashesMax: 1, separateWrites: true },
  },
  /** A learner is promoted and a voter removed, and each member applies that in its own time. */
  {
    name: "reads-changes",
    options: {
      ...READING,
      commitInVotes: true,
      voters: [1n, 2n],
      learners: [3n],
      changes: [changeOf(ADD_NODE, 3n), changeOf(REMOVE_NODE, 1n)],
      separateApplies: true,
    },
  },
  /* In the rest, the leader and the reader are not a quorum. */
  {
    name: "reads-five",
    options: { ...DEPOSED, voters: [1n, 2n, 3n, 4n, 5n], partition: [1n, 2n] },
  },
  /** Until member 2 applies the leader's removal, it accepts that leader's responses. */
  {
    name: "reads-removed-leader",
    options: {
      ...DEPOSED,
      separateApplies: true,
      partition: [1n, 2n],
      voters: [1n, 2n, 3n, 4n],
      prelude: [...READING.prelude, { kind: "change", change: changeOf(REMOVE_NODE, 1n) }],
    },
  },
  /** Until member 2 applies its removal, it takes itself for a voter. */
  {
    name: "reads-removed-reader",
    options: {
      ...DEPOSED,
      voters: [1n, 2n, 3n, 4n],
      separateApplies: true,
      prelude: [...READING.prelude, { kind: "change", change: changeOf(REMOVE_NODE, 2n) }],
      partition: [1n, 2n],
    },
  },
];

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
  ...READS,
];
