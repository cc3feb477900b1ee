/**
 * Reads and writes peers.json, which holds this member's identity and its last known member list.
 * The file is separate from the store and the WAL, so that the member can still find its peers if
 * either is lost. The list may be out of date, so it is only a hint.
 */
import { parseJsonObject } from "#base";
import type { Disk } from "#io";
import { type ClusterOrigin, parseOrigin, type PeerMember } from "#peer-api";
import type { DataDirectory } from "./layout.ts";
import { unsealed, writeSealed } from "./sealed-file.ts";
import { readWhole } from "./whole-file.ts";

export interface KnownPeers {
  readonly clusterId: bigint;
  /** This member's ID. */
  readonly id: bigint;
  /** Includes this member. */
  readonly members: readonly PeerMember[];
  /**
   * The ID of the cluster incarnation that this data belongs to. Missing until the member has
   * applied the entry that sets it, and in files written by Holdfast 0.1.0.
   */
  readonly incarnation?: string | undefined;
  /** Whether the joined cluster began empty or restored. Known before any data is received. */
  readonly origin?: ClusterOrigin | undefined;
}

/** Writes the peers file, and resolves when it is durable. */
export function writePeers(disk: Disk, { peers }: DataDirectory, known: KnownPeers): Promise<void> {
  const text = JSON.stringify(known, (_key, value: unknown) =>
    typeof value === "bigint" ? value.toString(16) : value,
  );
  return writeSealed(disk, peers, text);
}

/** Reads the peers file. Returns undefined if it is missing or corrupt. */
export async function readPeers(
  disk: Disk,
  { peers }: DataDirectory,
): Promise<KnownPeers | undefined> {
  const bytes = await readWhole(disk, peers);
  if (bytes === undefined) return undefined;
  const parsed = parseJsonObject(unsealed(bytes) ?? "");
  const { clusterId, id, members, incarnation } = parsed ?? {};
  if (!isId(clusterId) || !isId(id) || !Array.isArray(members)) return undefined;
  const rows = members.flatMap(memberOf);
  const known = { clusterId: BigInt(`0x${clusterId}`), id: BigInt(`0x${id}`), members: rows };
  const origin = parseOrigin(parsed?.["origin"]);
  return { ...known, ...(isId(incarnation) && { incarnation }), ...(origin && { origin }) };
}

function memberOf(row: Partial<Record<keyof PeerMember, unknown>> | null): PeerMember[] {
  const { id, name, peerUrls, clientUrls, isLearner } = row ?? {};
  const isMember =
    isId(id) &&
    typeof name === "string" &&
    isStrings(peerUrls) &&
    isStrings(clientUrls) &&
    typeof isLearner === "boolean";
  return isMember ? [{ id: BigInt(`0x${id}`), name, peerUrls, clientUrls, isLearner }] : [];
}

function isId(value: unknown): value is string {
  return typeof value === "string" && /^[0-9a-f]{1,16}$/.test(value);
}

function isStrings(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((item) => typeof item === "string");
}
