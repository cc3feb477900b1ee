export {
  CHOICE,
  type Choice,
  choiceOf,
  discardLateWrites,
  hasGivenWay,
  untilOthersStop,
} from "./choice.ts";
export { copyText } from "./copies.ts";
export {
  checkDisaster,
  CUT_LINK_WARNING,
  type DisasterCheck,
  type DisasterPlan,
  isAhead,
  lostVoters,
  unreadBackupsText,
} from "./disaster-check.ts";
export {
  type BackupSide,
  highestRevision,
  newerBackups,
  otherSides,
  type OtherSides,
} from "./disaster-sides.ts";
export {
  CLUSTER_REF,
  type ClusterRef,
  HOST_FACTS,
  HOST_FIELDS,
  type HostFacts,
  type Hosts,
  MEMBER_FIELDS,
  type MemberFacts,
  type MemberRow,
  parseId,
  stateOf,
  type StoredMember,
  SUCCESSION_FIELDS,
  WAIT,
  type Wait,
} from "./facts.ts";
export { Fence } from "./fence.ts";
export { forkFindings, metForkFinding } from "./findings.ts";
export { areInStep, areRivals, lineageFields, withoutForks } from "./forks.ts";
export {
  areRestoredApart,
  hasAddress,
  hasAgent,
  isAt,
  isLeader,
  isRestored,
  isSameCluster,
  isServingLeader,
  isTakenForCopy,
  leaderAmong,
  memberUrlsOf,
  namesOf,
  preferredHost,
  succeeds,
} from "./hosts.ts";
export { checkRestore, restoreText } from "./restore-check.ts";
export { hasWrongUrl, isListedByOtherCluster } from "./restored-url.ts";
export { nextSeatStep, seatOf, type SeatStep } from "./seats.ts";
export { succeedOneCluster } from "./split.ts";
export { type ForeignWalFacts, type Mismatch, planNewRegistration } from "./start/added-again.ts";
export { areFlagsForeign, checkMove, runsMember } from "./start/clones.ts";
export {
  decideStart,
  type DiskFacts,
  haveOthersQuorum,
  type LostWalFacts,
  type ReadableFacts,
  type StartDecision,
  worksWithout,
} from "./start/decision.ts";
export { decideEmptyStart, type EmptyStart, type EmptyStartFacts } from "./start/empty-start.ts";
export { isElectionSettled } from "./start/force-check.ts";
export { clusterToRejoin, isOtherOrigin, isRelated } from "./start/rejoin-choice.ts";
export {
  areQuorum,
  bestReport,
  hasServed,
  holdsData,
  isRestoredAndAwaits,
  joinAs,
  rejoinNote,
  rowAt,
} from "./start/reports.ts";
export type { BootstrapMember, JoinMode, StartMode } from "./start/start-mode.ts";
export { assertAllowed, type DataStep, dataStep } from "./step.ts";
export { givesWayTo, successorOf } from "./succession.ts";
