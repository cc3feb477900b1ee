export {
  areForked,
  countLacking,
  coverage,
  coverageOfBackup,
  type Holdings,
  isWithout,
  knowsPartOf,
  overrules,
  standing,
} from "./compare.ts";
export {
  type Permit,
  permitToBegin,
  permitToBeginAlone,
  permitToGiveUp,
  permitWithoutData,
} from "./gate.ts";
export {
  abridged,
  EMPTY_LINEAGE,
  LINEAGE,
  type Lineage,
  parseLineage,
  withDecision,
} from "./lineage.ts";
export { LineageRecorder, writeLineage } from "./recorder.ts";
