/**
 * `--force-new-cluster`: before Raft starts, appends entries to the WAL that remove all other
 * members. The member keeps its data.
 */
import { sharesUrl } from "#base";
import { DataDirectoryError, forceSingle, formatId } from "#datadir";
import type { Logger } from "#io";
import type { Permit } from "#lineage";
import type { PeerMember, PeerReport } from "#peer-api";
import type { Wal } from "#wal";
import type { ConfState } from "#wire";
import { peerUrlsOf } from "../core/cluster/discovery.ts";
import type { LocalStore } from "../core/store/local-store.ts";
import type { RaftLogFound } from "./log-recovery.ts";

export interface ForceNewClusterOptions {
  readonly permit: Permit;
  readonly found: RaftLogFound;
  readonly local: LocalStore;
  readonly confState: ConfState;
  readonly wal: Wal;
  readonly logger: Logger;
}

/** Appends the entries that remove the other members. Resolves to the log once it is durable. */
export async function forceNewCluster(
  options: ForceNewClusterOptions,
): Promise<Pick<RaftLogFound, "entries" | "hardState" | "terms">> {
  const { found, local, confState, wal, logger } = options;
  const id = found.metadata.nodeId;
  const members = local.machine.members();
  const { kept, appended, hardState, removesSelf } = forceSingle({
    id,
    peerUrls: members.find((member) => member.id === id)?.peerUrls ?? [],
    applied: local.backend.applied,
    confState,
    memberIds: members.map((member) => member.id),
    hardState: found.hardState,
    entries: found.entries,
  });
  if (removesSelf || local.machine.isRemovedMember(id)) {
    await wal.close();
    throw new DataDirectoryError(
      "--force-new-cluster is refused: this member was removed from its cluster; use the flag " +
        "on another member, or run holdfast disaster on this data directory",
    );
  }
  await wal.append(appended, hardState);
  const { terms } = found;
  for (const { index, term } of appended) terms.append(index, term);
  logger.warn(
    "forced a new cluster: all other members were removed; remove --force-new-cluster before " +
      "the next start",
    {
      "local-member-id": formatId(id),
      "commit-index": hardState.commit,
      "dropped-entries": found.entries.length - kept.length,
    },
  );
  const isReplaced = appended.length > 0;
  return { entries: isReplaced ? [...kept, ...appended] : found.entries, hardState, terms };
}

/** Warns about peers that did not respond, since they may be running behind a network partition. */
export function warnOfSilentPeers(
  logger: Logger,
  self: { readonly knownMembers: readonly PeerMember[]; readonly peerUrls: readonly string[] },
  reports: readonly PeerReport[],
): void {
  const silent = self.knownMembers.filter(
    ({ id, peerUrls }) =>
      !sharesUrl(peerUrls, self.peerUrls) && !reports.some((report) => report.id === id),
  );
  if (silent.length === 0) return;
  logger.warn(
    "--force-new-cluster: these members cannot be reached; if they are still running, stop them " +
      "now, or they will continue as a second cluster",
    { "peer-urls": [...new Set(peerUrlsOf(silent))] },
  );
}
