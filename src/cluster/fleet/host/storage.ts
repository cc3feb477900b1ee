/**
 * The agent's files in the data directory:
 *
 *   agent.json      the cluster that the host belongs to, and where it and its peers were
 *   member.quarantine-<time>-incarnation-<id>-<reason>    a former member's data
 *
 * The segments of a separate WAL directory get the same suffix. A member that repairs itself prunes
 * its own quarantined copies, but none whose name has an incarnation (datadir/rejoin.ts).
 */
import {
  asideLabel,
  DataDirectoryError,
  type DataPlace,
  entryAt,
  entryName,
  finishInterrupted,
  formatId,
  moveMemberAside,
  pathsOf,
  readPeers,
  readWalWrites,
  readRequired,
  setLogAside,
  writeWhole,
} from "#datadir";
import type { Disk } from "#io";
import type { Lineage, Permit } from "#lineage";
import { CLUSTER_REF, isSameCluster, type StoredMember } from "#recovery";
import { array, boolean, type Infer, object, parseAs, string } from "#schema";
import { BOOTSTRAP_VOTE } from "./bootstrap.ts";

export type HostState = Infer<typeof HOST_STATE>;
const HOST_STATE = object({
  cluster: CLUSTER_REF.optional(),
  pledge: BOOTSTRAP_VOTE.optional(),
  /** The peer URLs of the other hosts. */
  peerUrls: array(string),
  /** On a standby: one peer URL of each member, as the cluster's leader last reported them. */
  memberUrls: array(string).optional(),
  /** This host's first peer URL in recent runs, the newest last. */
  ownUrls: array(string).optional(),
  /**
   * Peer URLs that this host saved while it had a different address, and has not reached through
   * --join since. See unconfirmed.ts.
   */
  unconfirmed: array(string).optional(),
  /** The unconfirmed URL at which another host was found with the data of this host's member. */
  copyOf: string.optional(),
  /**
   * The cluster with which an operator has replaced `cluster`. While set, the member stays stopped.
   */
  replacedBy: CLUSTER_REF.optional(),
  /**
   * Whether this host uses its machine ID, unchanged, as its default host ID. Releases up to 0.2.0
   * always did so, and did not store this field.
   */
  usesMachineId: boolean.optional(),
});

/** Reads agent.json. Undefined if no agent has used the directory. Throws DataDirectoryError. */
async function readState(disk: Disk, dataDirectory: string): Promise<HostState | undefined> {
  const path = pathsOf(dataDirectory).agentState;
  const bytes = await readRequired(disk, path);
  if (bytes === undefined) return undefined;
  const state = parseAs(HOST_STATE, bytes.toString());
  if (state !== undefined) return state;
  throw new DataDirectoryError(
    `${path} is damaged; remove it, and the agent finds its cluster again`,
  );
}

/**
 * Whether the host that used this data directory took its machine ID, unchanged, as its default
 * host ID.
 */
export async function usedMachineId(disk: Disk, dataDirectory: string): Promise<boolean> {
  const state = await readState(disk, dataDirectory);
  return state !== undefined && (state.usesMachineId ?? true);
}

export class HostStorage {
  readonly #disk: Disk;
  readonly #root: string;
  readonly #place: DataPlace;

  constructor(disk: Disk, dataDirectory: string, walDirectory: string | undefined) {
    this.#disk = disk;
    this.#root = dataDirectory;
    this.#place = { disk, paths: pathsOf(dataDirectory, walDirectory) };
  }

  /**
   * Loads the host's state, after finishing any move of data that a crash interrupted. Throws
   * DataDirectoryError.
   */
  async open(): Promise<HostState> {
    await finishInterrupted(this.#place);
    const state = (await readState(this.#disk, this.#root)) ?? { peerUrls: [] };
    if (!(await this.hasData())) {
      // Peers rely on an empty host's vote and address, which a killed agent may not have synced.
      await this.#disk.syncDirectory(this.#root);
      return { ...state, replacedBy: undefined };
    }
    // Trust the member's data over agent.json: a snapshot may have been restored since.
    const known = await readPeers(this.#disk, pathsOf(this.#root));
    const cluster = known && { id: formatId(known.clusterId), incarnation: known.incarnation };
    const peerUrls = [...state.peerUrls, ...(known?.members.flatMap((row) => row.peerUrls) ?? [])];
    const replacedBy = isSameCluster(cluster, state.cluster) ? state.replacedBy : undefined;
    return { ...state, cluster, pledge: undefined, peerUrls, replacedBy };
  }

  async storedMember(): Promise<StoredMember | undefined> {
    const known = await readPeers(this.#disk, pathsOf(this.#root));
    if (known === undefined) return undefined;
    const { peerUrls = [] } = known.members.find(({ id }) => id === known.id) ?? {};
    const memberUrls = known.members.flatMap((row) => row.peerUrls.slice(0, 1));
    return { memberId: formatId(known.id), peerUrls, memberUrls };
  }

  save(state: HostState): Promise<void> {
    const json = `${JSON.stringify(state, undefined, 2)}\n`;
    return writeWhole(this.#disk, this.#place.paths.agentState, Buffer.from(json));
  }

  async hasData(): Promise<boolean> {
    const names = await this.#disk.list(this.#root);
    if (names.includes(entryName("rejoin"))) return true;
    if (!names.includes(entryName("member"))) return false;
    // member/wal alone is not data: a volume may be mounted there before the first start.
    return (await this.#disk.list(this.#place.paths.member)).some(
      (name) => name !== entryName("wal"),
    );
  }

  /** Moves the member's data aside, and returns its new directory. The member must be stopped. */
  setAside(
    reason: string,
    incarnation: string | undefined,
    wallMs: number,
    permit: Permit,
    data: Lineage | undefined,
  ): Promise<string> {
    const label = asideLabel(wallMs, `incarnation-${incarnation ?? "unknown"}-${reason}`);
    return moveMemberAside(this.#place, { kind: "move", label }, permit, data);
  }

  /** The WAL's directory, if it holds a WAL. */
  async findWal(): Promise<string | undefined> {
    const { wal } = this.#place.paths;
    const names = (await this.#disk.exists(wal)) ? await this.#disk.list(wal) : [];
    return names.some((name) => entryAt(`<wal>/${name}`)?.kind === "segment") ? wal : undefined;
  }

  /** Reads the lineage of the writes in the WAL. Undefined if the WAL is corrupt. */
  readWalWrites(): Promise<Lineage | undefined> {
    return readWalWrites(this.#disk, this.#place.paths.wal);
  }

  /** Moves aside a WAL whose data directory was lost. Throws DataDirectoryError. */
  async setWalAside(wallMs: number, permit: Permit): Promise<void> {
    await this.refuseLateMount();
    const data = await this.readWalWrites();
    if (permit.losesWrites) await this.setAside("wal", undefined, wallMs, permit, data);
    else await setLogAside(this.#disk, this.#place.paths, permit, data);
  }

  /** Throws DataDirectoryError if data has appeared since the host was found empty. */
  async refuseLateMount(): Promise<void> {
    if (await this.hasData()) {
      throw new DataDirectoryError(
        `data has appeared in ${this.#root}, as after a late mount; start the ` +
          "agent again to use it",
      );
    }
  }

  /** The paths of quarantined and pre-recovery data directories, oldest first within each kind. */
  async listAside(): Promise<string[]> {
    const names = await this.#disk.list(this.#root);
    const isAside = (name: string): boolean =>
      ["quarantinedMember", "beforeRecovery"].includes(entryAt(name)?.kind ?? "");
    return names.filter(isAside).map((name) => `${this.#root}/${name}`);
  }
}
