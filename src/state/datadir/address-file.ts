/** Records where a member last started. A start at another address may be that of a copy. */
import type { Disk } from "#io";
import { array, count, type Infer, object, parseAs, string } from "#schema";
import type { DataDirectory } from "./layout.ts";
import { unsealed, writeSealed } from "./sealed-file.ts";
import { readWhole } from "./whole-file.ts";

export type Address = Infer<typeof ADDRESS>;
const ADDRESS = object({
  /** The peer URLs that the member advertised. */
  peerUrls: array(string),
  /** Where its log ended at the last change of address that no other member confirmed. */
  movedAtIndex: count.optional(),
});

export function writeAddress(disk: Disk, paths: DataDirectory, address: Address): Promise<void> {
  return writeSealed(disk, paths.address, JSON.stringify(address));
}

/** Undefined if the file is missing or corrupt. */
export async function readAddress(disk: Disk, paths: DataDirectory): Promise<Address | undefined> {
  const bytes = await readWhole(disk, paths.address);
  return parseAs(ADDRESS, (bytes && unsealed(bytes)) ?? "");
}
