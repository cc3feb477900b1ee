/** Which release a peer runs, and the oldest release that this one works beside. */
import type { HttpHeaders } from "#io";
import type { PeerRelease } from "#peer-api";
import { compareVersions, HEADER, parseVersion } from "./versions.ts";

/** The oldest release that this one works beside. */
const OLDEST_PEER = [0, 8, 0] as const;

/** Reads a peer's release from the headers of its stream request, or of its accepting response. */
export function releaseOf(headers: HttpHeaders): PeerRelease {
  const features = headers[HEADER.features]?.split(",") ?? [];
  const version = headers[HEADER.holdfastVersion] ?? "";
  const zone = Buffer.from(headers[HEADER.zone] ?? "", "base64url").toString();
  const isReplica = headers[HEADER.replica] === "true";
  return { version, features, ...(zone !== "" && { zone }), ...(isReplica && { isReplica }) };
}

/**
 * Returns an error message if the peer's Holdfast release is too old to exchange Raft messages
 * with, else undefined. A later release decides for itself whether to accept us. etcd peers are
 * checked in versions.ts.
 */
export function skewError(ownVersion: string, headers: HttpHeaders): string | undefined {
  const version = headers[HEADER.holdfastVersion] ?? "";
  const theirs = parseVersion(version);
  if (theirs === undefined || compareVersions(theirs, OLDEST_PEER) >= 0) return undefined;
  const oldest = OLDEST_PEER.join(".");
  return (
    `incompatible version: Holdfast ${ownVersion} and ${version} cannot be in one cluster; ` +
    `upgrade all members to ${oldest} first, or stop all members and upgrade them together ` +
    "(docs/operating/upgrade.md)"
  );
}
