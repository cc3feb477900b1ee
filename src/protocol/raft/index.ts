export {
  applyConfChange,
  asConfChangeV2,
  ConfChangeTransition,
  type Config,
  configOf,
  confStateOf,
  isMember,
} from "./conf-change.ts";
export type { Progress } from "./progress.ts";
export { decodeChange, TRANSFER_CONTEXT } from "./raft.ts";
export { RawNode } from "./raw-node.ts";
export { readRequestContext } from "./read-only.ts";
export { type Ready, withoutCoveredAcks } from "./ready.ts";
export type { Storage } from "./storage.ts";
export {
  APPEND_THREAD,
  APPLY_THREAD,
  ETCD_RAFT_OPTIONS,
  type Evidence,
  isStorageMessage,
  NONE,
  type ReadState,
  type RaftRole,
  type StepResult,
  type StorageMessage,
} from "./types.ts";
