export { bumpRevision } from "./bump-revision.ts";
export {
  DataDirectoryError,
  findDataDirectory,
  isEtcdDirectory,
  isRestoreUnfinished,
  openDataDirectory,
  recordFormat,
  readRequired,
} from "./data-directory.ts";
export { beginRenames } from "./etcd-guard.ts";
export { finishInterrupted, isRecoveryInterrupted } from "./interrupted.ts";
export { type DataPlace, removeDurably } from "./journal.ts";
export { type DataDirectory, entryAt, entryName, pathsOf } from "./layout.ts";
export {
  moveMemberAside,
  type RecoveryMove,
  type RecoveryPaths,
  recoveryPaths,
} from "./move-aside.ts";
export { isForceLeftOver, markForced, unmarkForced } from "./forced-file.ts";
export { type KnownPeers, readPeers, writePeers } from "./peers-file.ts";
export { readCurrentAt, writeCurrentAt } from "./replica-file.ts";
export { setLogAside, setStoreAside } from "./set-aside.ts";
export { deriveCluster, deriveClusterId, deriveMemberId, deriveTokenId, formatId } from "./ids.ts";
export { readWatermarks, writeWatermarks } from "./watermarks-file.ts";
export {
  nextBootEpoch,
  readBootEpoch,
  type StoredBootEpoch,
  writeBootEpoch,
  type BootRecord,
  EMPTY_DATA_DIRECTORY,
  type Loss,
  lossIn,
  withBoot,
  withLoss,
} from "./boot-epoch.ts";
export {
  asideLabel,
  type Rejoin,
  removeRejoin,
  resumeRejoin,
  writeRejoin,
} from "./rejoin.ts";
export { openBboltSnapshot, openSnapshotForEtcd } from "./bbolt-snapshot.ts";
export {
  importedPoint,
  importStore,
  requireSpaceForStore,
  WORKING_BYTES,
  workingBytesOn,
} from "./import-store.ts";
export {
  currentStore,
  finishInstall,
  installStore,
} from "./install-store.ts";
export {
  SnapshotInbox,
  type SnapshotName,
} from "./snapshot-inbox.ts";
export {
  checkRestorePlace,
  discardRestore,
  type RestoredMember,
  type RestoreMember,
  type RestoreOptions,
  restoreSnapshot,
} from "./restore.ts";
export { openNativeSnapshot } from "./native-snapshot.ts";
export { takeStore } from "./take-store.ts";
export { forceSingle } from "./force-single.ts";
export { changeMembers, Replay, requestOf } from "./replay.ts";
export { type Address, readAddress, writeAddress } from "./address-file.ts";
export { readWhole, writeWhole } from "./whole-file.ts";
export { WriteCheck } from "./write-check.ts";
export { writeChunks } from "./write-chunks.ts";
export { settleCompat, writeCompat } from "./etcd/compat-file.ts";
export { exportEtcd } from "./etcd/export.ts";
export { importEtcd } from "./etcd/import.ts";
export { type EtcdState, inspectEtcd, minorOf, staleMemberIn } from "./etcd/inspect.ts";
export { encodeV2Store, membershipIn } from "./etcd/v2-store.ts";
export { ancestorsIn, readAncestors, writeAncestors } from "./ancestry.ts";
export { addsLongName, unappliableIn } from "./etcd/unappliable.ts";
export { findEtcdStore, isEtcdGuard, keepOtherStore, linkStore } from "./etcd-guard.ts";
export { pruneOtherStores } from "./other-stores.ts";
export {
  storedWritesOf,
  inspectStoredWrites,
  type KnownStoredWrites,
  readStoredWrites,
  readWalWrites,
} from "./stored-writes.ts";
export { migrateAuthMode } from "./migrations/auth-mode.ts";
