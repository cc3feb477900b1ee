/**
 * Reads and writes `<data>/member/compat`, which holds the etcd version that a member imported from
 * etcd runs as. Without this file, the cluster version would rise once the last etcd member is
 * replaced, and the original etcd version could no longer open the data.
 */
import type { Disk } from "#io";
import { DataDirectoryError } from "../data-directory.ts";
import { pathsOf } from "../layout.ts";
import { sealed, unsealed } from "../sealed-file.ts";
import { readWhole, writeWhole } from "../whole-file.ts";

export function encodeCompat(minorVersion: number): Buffer {
  return sealed(`3.${minorVersion}`);
}

/** Durably records the etcd minor version to run as. `<root>/member` must exist. */
export function writeCompat(disk: Disk, root: string, minorVersion: number): Promise<void> {
  return writeWhole(disk, pathsOf(root).compat, encodeCompat(minorVersion));
}

/**
 * Returns the etcd minor version to run as, or undefined if the member was not imported. `given` is
 * the value of --compat, if set. It replaces the stored version, because the cluster version may
 * rise to it and does not go back down by itself.
 */
export async function settleCompat(
  disk: Disk,
  root: string,
  given: number | undefined,
): Promise<number | undefined> {
  const path = pathsOf(root).compat;
  let fault = "is damaged";
  const bytes = await readWhole(disk, path, (error) => (fault = `cannot be read (${error})`));
  if (bytes === undefined) return undefined;
  if (given !== undefined) {
    if (!bytes.equals(encodeCompat(given))) await writeCompat(disk, root, given);
    return given;
  }
  const minor = /^3\.(\d+)$/.exec(unsealed(bytes) ?? "")?.[1];
  if (minor !== undefined) return Number(minor);
  throw new DataDirectoryError(
    `${path} ${fault}; start once with --compat set to the cluster version to rewrite it`,
  );
}
