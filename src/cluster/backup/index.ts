export { checkRecipients, holdsSecretKey } from "./format/age-keys.ts";
export { BackupService } from "./upload/backup-service.ts";
export { endOf, type RestoreTarget } from "./location/chain.ts";
export { BackupRefused } from "./errors.ts";
export { readMeta } from "./format/snapshot-reader.ts";
export { type TimelineInventory, readInventory } from "./restore/inventory.ts";
export {
  hasBackups,
  listBackups,
  locatePlan,
  readBackupTimelines,
} from "./restore/locate.ts";
export { type NotedLocation, noteLocation, readNotedLocation } from "./location/location-file.ts";
export { materialize } from "./restore/materialize.ts";
export {
  type BackupLocation,
  checkLocation,
  type LocationOptions,
  openLocation,
  withLocation,
} from "./location/location.ts";
export { chainsOf } from "./timelines/read-timelines.ts";
export {
  loggedRestore,
  restoreBackups,
  type RestoreBackupsOptions,
} from "./restore/restore-backups.ts";
export { permitToRestore, relatedTo } from "./restore/restore-permit.ts";
export type { RetentionPolicy, RetentionTier } from "./upload/retention.ts";
export { type BackupTimeline, chooseTimeline } from "./timelines/succession.ts";
export { openSnapshotReader } from "./format/snapshot-reader-client.ts";
export type { BackupMetrics, BackupSettings } from "./types.ts";
export { SAFE_BUMP, windowMaxMs } from "./limits.ts";
