import "#host/require-node";

export { Client } from "./client.ts";
export type { ClientOptions, TlsOptions } from "./client-options.ts";
export type { Cluster, MemberAddOptions, MemberListOptions } from "./cluster.ts";
export { ClientError, isRefusal } from "./error.ts";
export { type Guard, GuardError, type GuardOptions } from "./guard/guard.ts";
export type { GuardCondition, GuardMethod, GuardReason, GuardValues } from "./guard/types.ts";
export { ClusterResetError, type ClusterResetReason } from "./cluster-reset.ts";
export type { Kv } from "./kv.ts";
export type { GrantOptions, Lease, TimeToLiveOptions } from "./lease.ts";
export type {
  Maintenance,
  MemberCallOptions,
  MemberClient,
  MemberWriteOptions,
} from "./maintenance.ts";
export type { Repeat, StreamMethod, UnaryMethod } from "./method.ts";
export { METHODS, STREAMS } from "./methods.ts";
export { connect } from "./node.ts";
export {
  compare,
  op,
  type Op,
  TxnBuilder,
  type TxnParts,
} from "./txn.ts";
export type * from "./types.ts";
export { CompactedError } from "./watch.ts";
export type { Watch, WatchBatch, WatchEvent, WatchOptions } from "./watch.ts";
export type { KeepAliveOptions, LeaseKeeper } from "./keep-alive.ts";
export type { Election, Leadership } from "./election.ts";
export type { Lock, LockOptions } from "./lock.ts";
export type { Session, SessionOptions } from "./session.ts";
export { LockLostError } from "./lock-lost.ts";
export type { Hold, LeadOptions, WithLockOptions } from "./patterns/hold.ts";
export type { LiveMap, LiveMapOptions } from "./patterns/live-map.ts";
export { OutcomeUnknownError } from "./patterns/outcome.ts";
export type { Page, PagesOptions } from "./patterns/pages.ts";
export type { RegisterOptions, Registration } from "./patterns/registration.ts";
