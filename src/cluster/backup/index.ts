export { checkRecipients, holdsSecretKey } from "./age-keys.ts";
export { BackupService } from "./backup-service.ts";
export { endOf, type RestoreTarget } from "./chain.ts";
export { BackupRefused } from "./errors.ts";
export { readMeta } from "./snapshot-reader.ts";
export { type TimelineInventory, readInventory } from "./inventory.ts";
export {
  hasBackups,
  listBackups,
  locatePlan,
  readBackupTimelines,
} from "./locate.ts";
export { type NotedLocation, noteLocation, readNotedLocation } from "./location-file.ts";
export { materialize } from "./materialize.ts";
export {
  type BackupLocation,
  checkLocation,
  type LocationOptions,
  openLocation,
  withLocation,
} from "./location.ts";
export { chainsOf } from "./read-timelines.ts";
export { loggedRestore, restoreBackups } from "./restore-backups.ts";
export { permitToRestore, relatedTo } from "./restore-permit.ts";
export type { RetentionPolicy, RetentionTier } from "./retention.ts";
export { type BackupTimeline, chooseTimeline } from "./succession.ts";
export { openSnapshotReader } from "./thread-reader.ts";
export type { BackupMetrics, BackupSettings } from "./types.ts";
export { windowMaxMs } from "./limits.ts";
