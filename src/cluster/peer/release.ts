/** Which release a peer runs, and the limit on version skew between members. */
import type { HttpHeaders } from "#io";
import type { PeerRelease } from "#peer-api";
import { HEADER, parseVersion } from "./versions.ts";

/** Members of one cluster may be this many minor releases apart. */
const MINOR_SKEW_MAX = 2;

/** Reads a peer's release from the headers of its stream request, or of its accepting response. */
export function releaseOf(headers: HttpHeaders): PeerRelease {
  const features = headers[HEADER.features]?.split(",") ?? [];
  const version = headers[HEADER.holdfastVersion] ?? "";
  const zone = Buffer.from(headers[HEADER.zone] ?? "", "base64url").toString();
  const isReplica = headers[HEADER.replica] === "true";
  return { version, features, ...(zone !== "" && { zone }), ...(isReplica && { isReplica }) };
}

/**
 * Returns an error message if the peer's Holdfast release is too far from ours to exchange Raft
 * messages, else undefined. etcd peers are checked in versions.ts. A peer on a later major release
 * decides for itself whether to accept us. Note that release 0.2.0 reports itself as 0.1.0.
 */
export function skewError(ownVersion: string, headers: HttpHeaders): string | undefined {
  const version = headers[HEADER.holdfastVersion] ?? "";
  const [ours, theirs] = [parseVersion(ownVersion), parseVersion(version)];
  if (ours === undefined || theirs === undefined || theirs[0] > ours[0]) return undefined;
  if (theirs[0] === ours[0] && Math.abs(theirs[1] - ours[1]) <= MINOR_SKEW_MAX) return undefined;
  return (
    `incompatible version: Holdfast ${ownVersion} and ${version} cannot be in one cluster; ` +
    `upgrade all members by at most ${MINOR_SKEW_MAX} minor releases at a time`
  );
}
