/** Keeps a member that lacks --backup-encrypt-to from uploading while other members encrypt. */
import { writeWhole } from "#datadir";
import type { PeerEncryption } from "#exchange";
import type { BackupParts } from "../types.ts";

/**
 * Returns why a member that does not encrypt must suspend its backups, or undefined if it may write
 * them. An operator turns encryption off by removing the flag from all members.
 *
 * Members with unknown flags are assumed to encrypt if `wasEncrypted` is true, which means that a
 * member was last known to encrypt, or that the newest backup is encrypted.
 */
export function encryptionHold(
  { encrypting, unknown }: PeerEncryption,
  wasEncrypted: boolean,
): string | undefined {
  if (encrypting.length > 0)
    return `the backups of ${encrypting.toSorted().join(", ")} are encrypted`;
  if (unknown.length === 0 || !wasEncrypted) return undefined;
  const names = unknown.toSorted().join(", ");
  return `backups were encrypted, and the flags of ${names} are not known`;
}

/**
 * Remembers whether another member was last known to encrypt its backups. An empty marker file
 * preserves the answer across restarts.
 */
export class EncryptionMemory {
  readonly #file: BackupParts["holdFile"];
  #isSet: boolean | undefined;

  constructor(file: BackupParts["holdFile"]) {
    this.#file = file;
  }

  async update({ encrypting, unknown }: PeerEncryption): Promise<boolean> {
    const file = this.#file;
    this.#isSet ??= (await file?.disk.exists(file.path)) ?? false;
    const isSet = encrypting.length > 0 || (this.#isSet && unknown.length > 0);
    if (file !== undefined && isSet !== this.#isSet) {
      if (isSet) await writeWhole(file.disk, file.path, Buffer.alloc(0));
      else await file.disk.remove(file.path);
    }
    this.#isSet = isSet;
    return isSet;
  }
}
