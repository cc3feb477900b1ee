export {
  areForked,
  countLacking,
  coverage,
  coverageOfBackup,
  type StoredWrites,
  isWithout,
  knowsPartOf,
  overrules,
  standing,
  UNKNOWN_STORED_WRITES,
  writesLost,
} from "./compare.ts";
export { forkSides } from "./fork-sides.ts";
export {
  type Permit,
  permitByConsent,
  permitOnRecord,
  permitToBegin,
  permitToBeginAlone,
  permitToDiscard,
  permitWithoutData,
} from "./gate.ts";
export {
  abridged,
  EMPTY_LINEAGE,
  LINEAGE,
  type Lineage,
  parseLineage,
  SPANS,
  withDecision,
} from "./lineage.ts";
export { isMissingWrites, mayHaveWrittenAlone, type LineagePosition } from "./old-peers.ts";
export { LineageRecorder, writeLineage } from "./recorder.ts";
