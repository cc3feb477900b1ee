export {
  CHOICE,
  type Choice,
  choiceOf,
  hasGivenWay,
  isOtherSideRunning,
  STOP_TIMEOUTS,
} from "./choice.ts";
export { copyText } from "./copies.ts";
export {
  checkDisaster,
  CUT_LINK_WARNING,
  type DisasterCheck,
  type DisasterPlan,
} from "./disaster-check.ts";
export type { BackupSide } from "./disaster-sides.ts";
export {
  CLUSTER_REF,
  type ClusterRef,
  HOST_FACTS,
  HOST_FIELDS,
  type HostFacts,
  type Hosts,
  MEMBER_FIELDS,
  type MemberRow,
  stateOf,
  type StoredMember,
  SUCCESSION_FIELDS,
} from "./facts.ts";
export { Fence } from "./fence.ts";
export { forkFindings } from "./findings.ts";
export { areInStep, areRivals, lineageFields, withoutForks } from "./forks.ts";
export {
  hasAddress,
  isAt,
  isLeader,
  isSameCluster,
  isTakenForCopy,
  leaderAmong,
  namesOf,
  preferredHost,
  sharesUrl,
  succeeds,
} from "./hosts.ts";
export { holdingsOf, memberFacts, parseId } from "./running-member.ts";
export { isUnlisted, nextSeatStep, seatOf } from "./seats.ts";
export { successorOf, type Verdict, verdictOn } from "./verdict.ts";
