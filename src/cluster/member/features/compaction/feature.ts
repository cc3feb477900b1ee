/**
 * Proposes automatic compactions on the leader. It only chooses the revision; the store's
 * compaction worker deletes the old revisions.
 */
import type { Core } from "../../core/core.ts";
import type { Feature } from "../../core/feature.ts";
import { AutoCompactor, proposeAutoCompaction } from "./auto-compactor.ts";

export function openCompaction(core: Core): Feature<undefined> {
  const { state, raft, proposer, logger } = core;
  const compactor = new AutoCompactor({
    ...core,
    retention: core.settings.retention,
    currentRevision: () => state.current.store.currentRevision,
    compactRevision: () => state.current.store.compactRevision,
    compact: (revision) => {
      if (raft.isLeader) proposeAutoCompaction(revision, proposer, logger);
    },
  });
  return {
    service: undefined,
    stored: undefined,
    tick: undefined,
    storeReplaced: undefined,
    close: () => compactor.close(),
    findings: undefined,
    metrics: undefined,
  };
}
