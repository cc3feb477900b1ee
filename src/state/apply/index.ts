export { costOfOperation, deletesMany, mayChangeData } from "./cost.ts";
export { ALREADY_APPLIED, CLUSTER_INCARNATION, createMachine } from "./machine.ts";
export {
  confStateOf,
  decodeMemberRecord,
  encodeMemberRecord,
  writeMembership,
} from "./member-table.ts";
export { isShortRange, readShortRange } from "./range.ts";
export { hasMore, hasRevisionFilter, needsSelection, queryOf } from "./selection.ts";
export {
  isReadOnlyTxn,
  type ReadTxnOutcome,
  startReadTxn,
  startSelection,
  TXN_SLICE_BYTES,
} from "./read-txn.ts";
export { type ResponseCheck, startResponseCheck } from "./response-check.ts";
export { responseTooLarge, tooManyBytes } from "./response-records.ts";
export { type ApplySettings, DEFAULT_APPLY_SETTINGS } from "./settings.ts";
export type { StoredFeature } from "#feature";
export {
  correctAfterEtcd,
  FEATURE_OF_KIND,
  FEATURE_ROWS,
  type FeatureName,
  NEGOTIATED_FEATURES,
  PEER_FEATURES,
  STORED_FEATURES,
} from "./stored-features.ts";
export type * from "./types.ts";
export { META_CONF_STATE } from "./conf-state.ts";
export { decodeEntry } from "./decode-entry.ts";
export { operationsOn } from "./txn.ts";
