/**
 * Checks that the member's open files still exist at their paths, and that it can create new files.
 *
 * A process can keep writing to deleted files, but loses that data at its next start. The member
 * therefore halts if its files are gone. It does not exit, since its open files may be the last
 * copy.
 */
import { WriteCheck } from "#datadir";
import { waitAtMost } from "#io";
import { diagnose, type Finding, failing, findingText } from "#runbook";
import type { Core } from "../../core/core.ts";
import type { Feature, Ports } from "../../core/feature.ts";
import { type OpenPath, PresenceCheck } from "./presence-check.ts";

/**
 * The delay before the first check that the disk is writable. No earlier check is needed, because
 * startup has just written to the disk.
 */
const FIRST_WRITE_CHECK_MS = 5_000;
/** How long shutdown waits for a running check. */
const CLOSE_MS = 500;

export interface MemberFiles {
  /** Whether the member has halted because its files are gone. */
  readonly isLost: boolean;
  readonly isUnwritable: boolean;
  /**
   * Health findings about the member's files. They contain file paths, so they are kept separate
   * from the findings that unauthenticated clients may read.
   */
  findings(): Finding[];
}

export function openFiles(core: Core): Feature<MemberFiles> & { readonly port: Ports["files"] } {
  const { disk, clock, timers, lifecycle, logger, owner, recovered } = core;
  const { name } = owner;
  const { identify } = disk;
  const directories = [recovered.paths.wal, recovered.paths.member];
  const writes = new WriteCheck(disk, directories, clock.monotonicMs() + FIRST_WRITE_CHECK_MS);
  let lost: Finding | undefined;
  const onLost = ({ what, path }: OpenPath): void => {
    if (lost !== undefined || (lifecycle.isStopped && !lifecycle.hasFailed)) return;
    lost = diagnose("data-directory-lost", { name, what });
    logger.error(findingText(lost), { state: lost.state, path });
    lifecycle.halt();
  };
  const presence =
    identify && new PresenceCheck({ identify, paths: () => openPaths(core), onLost, logger });
  return {
    port: {
      // Before exiting on a fatal error, check whether the member's files are gone, and halt
      // instead if they are. Creating a file can fail before the periodic check notices the missing
      // directory.
      failed: (error) => {
        if (presence === undefined) return owner.onFatal(error);
        void waitAtMost(timers, CLOSE_MS, presence.checkNow()).then(() => {
          if (lost === undefined) owner.onFatal(error);
          else logger.warn("halting instead of exiting after an error", { error: error.message });
        });
      },
    },
    service: {
      get isLost() {
        return lost !== undefined;
      },
      get isUnwritable() {
        return writes.problem(clock.monotonicMs()) !== undefined;
      },
      findings: () => {
        const nowMs = clock.monotonicMs();
        const unwritable = lost === undefined ? writes.problem(nowMs) : undefined;
        const { problem: scrubbing } = core.repair.files.scrubber;
        return [
          ...failing("disk-unwritable", name, unwritable),
          ...failing("witness-failing", name, core.repair.witness?.problem(nowMs)),
          ...(scrubbing
            ? [diagnose("thread-failed", { name, feature: "scrubber", ...scrubbing })]
            : []),
        ];
      },
    },
    stored: undefined,
    tick:
      presence &&
      ((nowMs) => {
        if (lifecycle.isStopped) return;
        presence.tick(nowMs, core.state.current.machine.appliedIndex);
        writes.tick(nowMs);
      }),
    storeReplaced: undefined,
    close: presence && (() => waitAtMost(timers, CLOSE_MS, writes.idle())),
    findings: { shownTo: "anyone", list: () => (lost ? [{ ...lost, isBlocking: true }] : []) },
    metrics: undefined,
  };
}

function openPaths({ recovered: { wal }, snapshots, state }: Core): OpenPath[] {
  const segment = wal.segments.slice(-1).map(({ path }) => ({ what: "WAL", path, owner: wal }));
  const { backend, isDefragmenting } = state.current;
  const { filePath: path } = backend;
  if (path === undefined || snapshots.isSwapping || isDefragmenting) return segment;
  return [...segment, { what: "store", path, owner: backend }];
}
