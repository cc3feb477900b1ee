/**
 * Records in a file which command-line flags have already been used to discard writes. A flag stays
 * listed as long as it is given at every start. Such a flag authorizes one use, and must not act
 * again if the operator forgets to remove it. The file is outside `member`, because these flags may
 * move `member` aside.
 */
import { type DataPlace, removeDurably } from "./journal.ts";
import { readWhole, writeWhole } from "./whole-file.ts";

export async function readUsedFlags({ disk, paths }: DataPlace): Promise<string[]> {
  return (await readWhole(disk, paths.usedFlags))?.toString().trim().split("\n") ?? [];
}

export async function writeUsedFlags(place: DataPlace, flags: readonly string[]): Promise<void> {
  const { disk, paths } = place;
  if ((await readUsedFlags(place)).join() === flags.join()) return;
  if (flags.length === 0) return removeDurably(disk, paths.usedFlags);
  await writeWhole(disk, paths.usedFlags, Buffer.from(`${flags.join("\n")}\n`));
}
