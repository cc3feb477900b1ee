/**
 * Records the backup location in the data directory, since `holdfast disaster` cannot see the
 * member's flags.
 */
import { resolve } from "node:path";
import { pathsOf, readRequired, writeWhole } from "#datadir";
import type { Disk } from "#io";
import { isS3Url } from "#s3/location";
import { boolean, type Infer, object, parseAs, string } from "#schema";

export type NotedLocation = Infer<typeof NOTED_LOCATION>;
const NOTED_LOCATION = object({ location: string, allowsInstanceMetadata: boolean });

export function noteLocation(
  disk: Disk,
  dataDirectory: string,
  given: NotedLocation,
): Promise<void> {
  const location = isS3Url(given.location) ? given.location : resolve(given.location);
  const text = `${JSON.stringify({ ...given, location })}\n`;
  return writeWhole(disk, pathsOf(dataDirectory).backupLocation, Buffer.from(text));
}

/** Reads the recorded backup location, if there is one. Rejects if the file is corrupt. */
export async function readNotedLocation(
  disk: Disk,
  dataDirectory: string,
): Promise<NotedLocation | undefined> {
  const content = await readRequired(disk, pathsOf(dataDirectory).backupLocation);
  if (content === undefined) return undefined;
  const noted = parseAs(NOTED_LOCATION, content.toString());
  if (noted === undefined) throw new Error(`${pathsOf(dataDirectory).backupLocation} is corrupt`);
  return noted;
}
