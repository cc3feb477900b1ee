/** Creates a member's first WAL: with the bootstrap entries, or empty if it joins a cluster. */
import { DataDirectoryError, deriveClusterId, deriveMemberId, formatId } from "#datadir";
import type { Digests, Disk, Logger } from "#io";
import { type CreateWalOptions, createWal, type WalMetadata, type WalOptions } from "#wal";
import { encodeConfChange, type Entry, EntryType, marshal } from "#wire";
import type { StartMode, BootstrapMember } from "./start-mode.ts";
import { planFounder } from "../cluster/membership.ts";

export interface BeginLogOptions {
  readonly walDirectory: string;
  readonly name: string;
  readonly clusterToken: string;
  readonly beginning: StartMode;
  readonly disk: Disk;
  readonly walOptions: WalOptions;
  readonly digests: Digests;
  readonly logger: Logger;
}

export async function beginLog(options: BeginLogOptions): Promise<void> {
  const { beginning, disk, walDirectory, walOptions, logger } = options;
  const { metadata, founding } =
    beginning.kind === "join"
      ? { metadata: { nodeId: beginning.id, clusterId: beginning.clusterId }, founding: undefined }
      : planBootstrap(beginning.founders, options);
  const withFounding: CreateWalOptions =
    founding === undefined ? walOptions : { ...walOptions, founding };
  const wal = await createWal(disk, walDirectory, metadata, withFounding);
  await wal.close();
  logger.info(beginning.kind === "join" ? "joining a cluster" : "bootstrapping a new cluster", {
    "local-member-id": formatId(metadata.nodeId),
    "cluster-id": formatId(metadata.clusterId),
  });
}

/** All bootstrap members write the same entries: one per member, by ID, as committed (RA-06). */
function planBootstrap(
  founders: readonly BootstrapMember[],
  { name, clusterToken, digests }: BeginLogOptions,
): { metadata: WalMetadata; founding: NonNullable<CreateWalOptions["founding"]> } {
  const records = founders.map((founder) => ({
    id: deriveMemberId(founder.peerUrls, clusterToken, digests),
    peerUrls: [...founder.peerUrls].sort(),
    isLearner: false,
    name: founder.name,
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
    const data = marshal(encodeConfChange, planFounder({ ...record, name: "" }));
    return { type: EntryType.CONF_CHANGE, term: 1, index: at + 1, data };
  });
  const hardState = { term: 1, vote: 0n, commit: entries.length };
  return { metadata: { nodeId: own.id, clusterId }, founding: { entries, hardState } };
}
