/** Creates a member's first WAL: with the bootstrap entries, or empty if it joins a cluster. */
import {
  DataDirectoryError,
  deriveClusterId,
  deriveMemberId,
  formatId,
  type KnownPeers,
} from "#datadir";
import type { Digests, Disk, Logger } from "#io";
import type { PeerMember } from "#peer-api";
import { type CreateWalOptions, createWal, type WalMetadata, type WalOptions } from "#wal";
import { encodeConfChange, type Entry, EntryType, marshal } from "#wire";
import type { StartMode, BootstrapMember } from "../core/cluster/start-mode.ts";
import { planBootstrapMember } from "../core/cluster/membership.ts";

export interface CreateLogOptions {
  readonly walDirectory: string;
  readonly name: string;
  readonly clusterToken: string;
  readonly startMode: StartMode;
  readonly disk: Disk;
  readonly walOptions: WalOptions;
  readonly digests: Digests;
  readonly logger: Logger;
}

/** Resolves with the member's identity and its cluster's members. */
export async function createLog(options: CreateLogOptions): Promise<KnownPeers> {
  const { startMode, disk, walDirectory, walOptions, logger } = options;
  const { metadata, bootstrap, members } =
    startMode.kind === "join"
      ? {
          metadata: { nodeId: startMode.id, clusterId: startMode.clusterId },
          bootstrap: undefined,
          members: startMode.members,
        }
      : planBootstrap(startMode.members, options);
  const withBootstrap: CreateWalOptions =
    bootstrap === undefined ? walOptions : { ...walOptions, bootstrap };
  const wal = await createWal(disk, walDirectory, metadata, withBootstrap);
  await wal.close();
  logger.info(startMode.kind === "join" ? "joining a cluster" : "bootstrapping a new cluster", {
    "local-member-id": formatId(metadata.nodeId),
    "cluster-id": formatId(metadata.clusterId),
  });
  return { clusterId: metadata.clusterId, id: metadata.nodeId, members };
}

/** All bootstrap members write the same entries: one per member, by ID, as committed (RA-06). */
function planBootstrap(
  members: readonly BootstrapMember[],
  { name, clusterToken, digests }: CreateLogOptions,
): {
  metadata: WalMetadata;
  bootstrap: NonNullable<CreateWalOptions["bootstrap"]>;
  members: PeerMember[];
} {
  const records = members.map((member) => ({
    id: deriveMemberId(member.peerUrls, clusterToken, digests),
    peerUrls: [...member.peerUrls].sort(),
    isLearner: false,
    name: member.name,
    clientUrls: [],
  }));
  const own = records.find((record) => record.name === name);
  if (own === undefined) {
    throw new DataDirectoryError(
      `member ${name} is not listed in --initial-cluster; add it there, or correct --name`,
    );
  }
  records.sort((a, b) => (a.id < b.id ? -1 : 1));
  const clusterId = deriveClusterId(
    records.map(({ id }) => id),
    digests,
  );
  const entries = records.map((record, at): Entry => {
    const data = marshal(encodeConfChange, planBootstrapMember({ ...record, name: "" }));
    return { type: EntryType.CONF_CHANGE, term: 1, index: at + 1, data };
  });
  const hardState = { term: 1, vote: 0n, commit: entries.length };
  return {
    metadata: { nodeId: own.id, clusterId },
    bootstrap: { entries, hardState },
    members: records,
  };
}
