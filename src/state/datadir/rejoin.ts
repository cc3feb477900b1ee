/**
 * A member that lost acknowledged state rejoins under a new ID, and gets all its data from the
 * other members. Its old data is moved aside rather than deleted:
 *
 *   <data>/rejoin.json                          the new identity (sealed), until it has joined
 *   <data>/member.quarantine-<time>-<reason>    the old data; the newest three are kept, and all
 *                                               with discarded writes or of another incarnation
 *   <log>.quarantine-<time>-<reason>            the old segments in a separate WAL directory
 *
 * rejoin.json is durable before anything is moved, so the next start can resume after a crash.
 */
import { ignoring } from "#base";
import type { Disk } from "#io";
import type { Lineage, Permit } from "#lineage";
import type { ClusterOrigin, PeerMember } from "#peer-api";
import { DataDirectoryError } from "./data-directory.ts";
import { finishInterrupted } from "./interrupted.ts";
import type { DataPlace } from "./journal.ts";
import { pathsOf, entryName, QUARANTINE_MARK } from "./layout.ts";
import { resumeMove } from "./move-aside.ts";
import { unsealed, writeSealed } from "./sealed-file.ts";
import { isVacant } from "./vacancy.ts";
import { readWhole, writeWhole } from "./whole-file.ts";

/** How many moved-aside copies are kept; older ones are removed. */
const KEPT_MAX = 3;
/**
 * The content of the marker file `waived`. Moved-aside data that contains this file is never
 * deleted automatically.
 */
const DISCARD_MARKER_TEXT =
  "This data may hold writes that its cluster lacks. Only you delete it.\n";

export interface Rejoin {
  /** How far the rejoin has come. In "moving", the old data may not have been moved aside yet. */
  readonly stage: "moving" | "joining";
  /** The suffix after ".quarantine-", such as "20261121T162200Z-time-travel". */
  readonly label: string;
  readonly clusterId: bigint;
  /** The member's previous ID. */
  readonly oldId: bigint;
  /** The member's new ID. */
  readonly id: bigint;
  /** All members, as reported by the leader. */
  readonly members: readonly PeerMember[];
  /**
   * Set if the member has served under `id` before, but has lost its votes and acknowledged
   * entries, so that it must ask to be replaced.
   */
  readonly recovery?: "replace";
  readonly origin?: ClusterOrigin | undefined;
  /**
   * Whether an operator chose to discard writes in the old data. If so, the moved-aside data is
   * never deleted automatically.
   */
  readonly isWaived?: boolean;
}

/** The name suffix for moved-aside data. `reason` decides whether it may be deleted later. */
export function asideLabel(
  wallMs: number,
  reason: "time-travel" | "empty" | "added-again" | `incarnation-${string}`,
): string {
  return `${new Date(wallMs).toISOString().replaceAll(/[-:]|\.\d+/g, "")}-${reason}`;
}

/** Writes rejoin.json, which makes the next start move the member's data aside. */
export function writeRejoin(
  disk: Disk,
  root: string,
  rejoin: Rejoin,
  permit: Permit,
  data: Lineage | undefined,
): Promise<void> {
  permit.assertCovers(data);
  return writeNote(disk, root, permit.losesWrites ? { ...rejoin, isWaived: true } : rejoin);
}

async function writeNote(disk: Disk, root: string, rejoin: Rejoin): Promise<void> {
  const text = JSON.stringify(rejoin, (_key, value: unknown) =>
    typeof value === "bigint" ? `0x${value.toString(16)}` : value,
  );
  await writeSealed(disk, pathsOf(root).rejoin, text);
}

export async function removeRejoin(disk: Disk, root: string): Promise<void> {
  await disk.remove(pathsOf(root).rejoin);
  await disk.syncDirectory(root);
}

/** Call first at startup: finishes interrupted renames, and moves a rejoin's old data aside. */
export async function resumeRejoin(
  disk: Disk,
  root: string,
  walDirectory: string | undefined,
): Promise<Rejoin | undefined> {
  const place = { disk, paths: pathsOf(root, walDirectory) };
  await finishInterrupted(place);
  const found = await readRejoin(disk, root);
  if (found === undefined || found.stage === "joining") return found;
  if (found.isWaived === true && !(await isVacant(disk, place.paths.member))) {
    await writeWhole(disk, place.paths.waived, Buffer.from(DISCARD_MARKER_TEXT));
  }
  await resumeMove(place, { kind: "rejoin", label: found.label });
  if (walDirectory !== undefined && (await disk.exists(walDirectory))) {
    await removeOldest(place, walDirectory, found.label, (name) => name.includes(QUARANTINE_MARK));
  }
  await removeOldest(place, root, found.label, (name) =>
    name.startsWith(entryName("quarantinedMember")),
  );
  const joining: Rejoin = { ...found, stage: "joining" };
  await writeNote(disk, root, joining);
  return joining;
}

/**
 * Deletes old moved-aside copies. Keeps the newest KEPT_MAX, and any with discarded writes or from
 * another incarnation.
 */
async function removeOldest(
  { disk, paths }: DataPlace,
  directory: string,
  newest: string,
  isAside: (name: string) => boolean,
): Promise<void> {
  const labelOf = (name: string): string =>
    name.slice(name.indexOf(QUARANTINE_MARK) + QUARANTINE_MARK.length);
  const names: string[] = [];
  for (const name of (await disk.list(directory)).filter(isAside)) {
    const copy = `${paths.member}${QUARANTINE_MARK}${labelOf(name)}`;
    const discardMarker = `${copy}/${entryName("waived")}`;
    // Ignore ENOTDIR: the entry may be a file, such as an operator's archive of a copy.
    const isWaived = await disk.exists(discardMarker).catch(ignoring("ENOTDIR"));
    if (isWaived !== true && !name.includes("-incarnation-")) names.push(name);
  }
  const labels = new Set(names.map(labelOf));
  // Labels begin with the time, but the clock may have been set back. Always keep the new copy.
  const isNewest = (label: string): number => Number(label.startsWith(newest));
  const byTime = [...labels].sort();
  const kept = byTime.sort((a, b) => isNewest(a) - isNewest(b)).slice(-KEPT_MAX);
  for (const name of names) {
    if (!kept.some((label) => name.endsWith(label))) await disk.remove(`${directory}/${name}`);
  }
  await disk.syncDirectory(directory);
}

async function readRejoin(disk: Disk, root: string): Promise<Rejoin | undefined> {
  const path = pathsOf(root).rejoin;
  let diskError: string | undefined;
  const bytes = await readWhole(disk, path, (error) => (diskError = error));
  if (bytes === undefined) return undefined;
  try {
    const parsed = JSON.parse(unsealed(bytes) ?? "") as Rejoin & { members: PeerMember[] };
    return {
      stage: parsed.stage,
      label: parsed.label,
      clusterId: BigInt(parsed.clusterId),
      oldId: BigInt(parsed.oldId),
      id: BigInt(parsed.id),
      members: parsed.members.map((member) => ({ ...member, id: BigInt(member.id) })),
      // Releases before 0.9.0 also wrote "accept-loss", with which the member voted without data.
      ...(parsed.recovery === undefined ? {} : { recovery: "replace" }),
      ...(parsed.origin === undefined ? {} : { origin: parsed.origin }),
      ...(parsed.isWaived === true ? { isWaived: true } : {}),
    };
  } catch (error) {
    throw new DataDirectoryError(
      `${path} cannot be read (${diskError ?? (error as Error).message}); it records the id ` +
        "under which this member rejoins its cluster: if the other members are healthy, move the " +
        "data directory aside and start with an empty one",
    );
  }
}
