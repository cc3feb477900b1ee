export { checkDowngrade, parseDowngradeTarget } from "./core/cluster/cluster-version.ts";
export { openMember, type StartOutcome, type Repeat, untilStarted } from "./startup/open-member.ts";
export type { OpenMemberOptions } from "./startup/options.ts";
export type {
  AppliedEntry,
  ChangeObserver,
  MembershipEffect,
} from "./core/common/change-observer.ts";
export { checkPeerUrls } from "./core/cluster/peer-urls.ts";
export {
  MEMORY_LIMIT_BYTES_MIN,
  type MemoryBudgets,
  memoryBudgetsOf,
} from "./core/common/budgets.ts";
export { isStall } from "./core/replication/stall-checker.ts";
export { isReady, type MemberServing, type ServingState } from "./core/replication/serving.ts";
export type { RaftMember } from "./raft-member.ts";
export {
  type AuthSettings,
  type CompactionRequest,
  type MemberSettings,
  type Retention,
  requestTimeoutMsOf,
} from "./core/common/settings.ts";
export type * from "./core/common/types.ts";
export type * from "./member.ts";
export type { MemberAuth } from "./features/auth/auth-service.ts";
export {
  COMPACTION_MODE,
  COMPACTION_REQUEST,
  type CompactionMode,
  DEFAULT_MODE,
  modeText,
  recordedMode,
  requestedMode,
  retentionIn,
} from "./features/compaction/mode.ts";
export { systemCaller } from "./features/leases/leader-leases.ts";
export type { MemberMemory } from "./features/memory/memory-guard.ts";
export type { MemberPriority } from "./features/priority/priorities.ts";
export type { QuotaStatus } from "./features/quotas/quota-service.ts";
export { discover, type Discovery } from "./core/cluster/discovery.ts";
export { storedWritesOf, memberFacts } from "./facts.ts";
export { findNewRegistration } from "./startup/new-registration.ts";
export { promised } from "./core/common/waiter.ts";
export type { CallingPeer } from "./core/cluster/peer-calls.ts";
