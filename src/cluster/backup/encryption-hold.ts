/** Keeps a member that lacks --backup-encrypt-to from uploading beside those that have it. */
import type { PeerEncryption } from "#health";

/**
 * Why a member that does not encrypt must write no backups; undefined if it may. An operator turns
 * encryption off by removing the flag from all members. `endsEncrypted` says whether the newest
 * backup in the location is encrypted, which stands in for the members whose flags are not known.
 */
export function encryptionHold(
  { encrypting, unknown }: PeerEncryption,
  endsEncrypted: boolean,
): string | undefined {
  if (encrypting.length > 0) return `those of ${encrypting.toSorted().join(", ")} are encrypted`;
  if (unknown.length === 0 || !endsEncrypted) return undefined;
  const names = unknown.toSorted().join(", ");
  return `the newest backup is encrypted, and the flags of ${names} are not known`;
}
