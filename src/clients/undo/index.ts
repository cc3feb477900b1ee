/** Puts a span of keys back as it was, through the public API, for ctl and the console. */
export { joinPairs } from "./join.ts";
export { ForeignState, planUndo } from "./plan.ts";
export {
  checkSameTimeline,
  type Cluster,
  isInSpan,
  keySpan,
  type Position,
  positionOf,
  prefixSpan,
  stateInHistory,
} from "./read.ts";
export { replayWrites, type Write } from "./replay.ts";
export { bytesOfItem, Spool } from "./spool.ts";
export { Tally } from "./tally.ts";
export * from "./types.ts";
export { UndoWriter } from "./write.ts";
