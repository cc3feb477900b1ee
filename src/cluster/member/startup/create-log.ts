/** Creates a member's first WAL: with the bootstrap entries, or empty if it joins a cluster. */
import { DataDirectoryError, deriveCluster, formatId, type KnownPeers } from "#datadir";
import type { BootstrapMember, StartMode } from "#recovery";
import { type CreateWalOptions, createWal } from "#wal";
import { encodeConfChange, type Entry, EntryType, marshal } from "#wire";
import { planBootstrapMember } from "../core/cluster/membership.ts";
import type { Opening } from "./options.ts";

type NewLog = KnownPeers & Pick<CreateWalOptions, "bootstrap">;

/** Creates the WAL. Resolves to the member's identity and its cluster's members. */
export async function createLog(opening: Opening, startMode: StartMode): Promise<KnownPeers> {
  const { disk, paths, walOptions, logger } = opening;
  const { clusterId, id, members, bootstrap }: NewLog =
    startMode.kind === "join" ? startMode : planBootstrap(startMode.members, opening);
  const withBootstrap: CreateWalOptions =
    bootstrap === undefined ? walOptions : { ...walOptions, bootstrap };
  const wal = await createWal(disk, paths.wal, { nodeId: id, clusterId }, withBootstrap);
  await wal.close();
  logger.info(startMode.kind === "join" ? "joining a cluster" : "bootstrapping a new cluster", {
    "local-member-id": formatId(id),
    "cluster-id": formatId(clusterId),
  });
  return { clusterId, id, members };
}

/**
 * Plans a new cluster's first log entries, which are identical on all members: one committed entry
 * that adds each member, in order of ID (RA-06).
 */
function planBootstrap(listed: readonly BootstrapMember[], opening: Opening): NewLog {
  const { clusterId, members, own } = deriveCluster(listed, opening);
  if (own === undefined) {
    throw new DataDirectoryError(
      `member ${opening.name} is not listed in --initial-cluster; add it there, or correct --name`,
    );
  }
  const records = members.map((member) => ({
    id: member.id,
    peerUrls: [...member.peerUrls].sort(),
    isLearner: false,
    name: member.name,
    clientUrls: [],
  }));
  const entries = records.map((record, at): Entry => {
    const data = marshal(encodeConfChange, planBootstrapMember({ ...record, name: "" }));
    return { type: EntryType.CONF_CHANGE, term: 1, index: at + 1, data };
  });
  const hardState = { term: 1, vote: 0n, commit: entries.length };
  return { clusterId, id: own.id, members: records, bootstrap: { entries, hardState } };
}
