/** Remembers across restarts that an operator has replaced a member's cluster. */
import {
  DataDirectoryError,
  isForceLeftOver,
  pathsOf,
  readWhole,
  resumeRejoin,
  writeWhole,
} from "#datadir";
import { hostDisk } from "#host";
import { CLUSTER_REF, type ClusterRef } from "#recovery";
import { object, parseAs } from "#schema";
import type { ServerConfig } from "../config/config.ts";

const FILE = object({ cluster: CLUSTER_REF.optional() });

export function writeReplacedBy(root: string, cluster: ClusterRef | undefined): Promise<void> {
  return writeWhole(hostDisk, pathsOf(root).replacedBy, Buffer.from(JSON.stringify({ cluster })));
}

/** Call it before the member opens. Throws DataDirectoryError. */
export async function readReplacedBy({
  dataDirectory,
  walDirectory,
  flags,
}: ServerConfig): Promise<ClusterRef | undefined> {
  const paths = pathsOf(dataDirectory);
  if (!(await hostDisk.exists(paths.replacedBy))) return undefined;
  // A recorded rejoin takes the file aside with the data.
  await resumeRejoin(hostDisk, dataDirectory, walDirectory);
  const bytes = await readWhole(hostDisk, paths.replacedBy);
  if (bytes === undefined) return undefined;
  // That flag is a later choice of this member's data.
  if (flags["force-new-cluster"] && !(await isForceLeftOver(hostDisk, paths)))
    return void (await writeReplacedBy(dataDirectory, undefined));
  const parsed = parseAs(FILE, bytes.toString());
  if (parsed !== undefined) return parsed.cluster;
  throw new DataDirectoryError(
    `${paths.replacedBy} is corrupt; start the cluster that replaced this member's, and remove the file`,
  );
}
