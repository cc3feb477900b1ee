/**
 * Reverts a range of keys to an earlier state, using only the public etcd API. `ctl undo` and the
 * console use it.
 */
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
