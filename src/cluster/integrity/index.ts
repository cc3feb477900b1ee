export { DiskSpace, diskReserveOf } from "./disk-space.ts";
export { type DivergenceRange, writeDivergence } from "./divergence.ts";
export type { EffectLog } from "./effect-log.ts";
export { isDamage } from "./damage.ts";
export { Consistency } from "./consistency.ts";
export { UnresolvedMismatches } from "./unresolved-mismatches.ts";
export { DigestingBackend } from "./digesting-backend.ts";
export {
  type RepairEvent,
  type RepairEventKind,
  type RepairEventRow,
  EventLog,
} from "./event-log.ts";
export { ForkFilter, type TimelineReport, parseTimelineReport } from "./fork-filter.ts";
export { IncarnationFilter } from "./incarnation-filter.ts";
export { Scrubber } from "./scrubber.ts";
export {
  RollbackDetector,
  type RollbackDetectorView,
} from "./rollback-detector.ts";
export type { RollbackProtection } from "./vote-guard.ts";
export { formatDigest, type StateChain } from "./state-chain.ts";
export { voterListsOf } from "./voter-lists.ts";
