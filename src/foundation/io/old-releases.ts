/** How members that run Holdfast 0.1 or 0.2 differ, while they are part of a cluster. */
import type { PeerRelease } from "./peers.ts";

/** They refuse to apply a transaction that is nested deeper than this. */
export const OLD_TXN_DEPTH_MAX = 128;

function isOld({ version }: PeerRelease): boolean {
  return /^0\.[12]\./.test(version);
}

/** 0.2.0 reports its version as 0.1.0, but unlike 0.1.0 it announces features. */
export function correctedVersion({ version, features }: PeerRelease): string {
  return version === "0.1.0" && features.length > 0 ? "0.2.0" : version;
}

export function limitsTxnDepth(release: PeerRelease): boolean {
  return isOld(release);
}

/** It skips optional alarms, and logs its own in a form that makes etcd drop writes. */
export function lacksOptionalAlarms(release: PeerRelease): boolean {
  return isOld(release);
}

/** Also true for etcd. */
export function lacksPriorities(release: PeerRelease): boolean {
  return release.version === "" || isOld(release);
}
