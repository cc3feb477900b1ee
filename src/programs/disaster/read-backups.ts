/**
 * Reads the survivors' backup locations. A location that fails or hangs does not stop a recovery.
 */
import {
  type BackupTimeline,
  type NotedLocation,
  readBackupTimelines,
  readNotedLocation,
  withLocation,
} from "#backup";
import { errorText } from "#base";
import type { CliOutput } from "#cli";
import { asMemberUser, hostDisk, systemTimers } from "#host";
import { isS3Url } from "#s3/location";
import type { SurvivorPaths } from "./survivor.ts";

const READ_MS_MAX = 30_000;

export interface SeenBackups {
  readonly timelines: readonly (BackupTimeline & { readonly location: string })[];
  /** Why a location could not be read. */
  readonly errors: readonly string[];
}

/**
 * Reads the location recorded in each data directory. ETCD_BACKUP_LOCATION overrides it, which is
 * useful for a directory that was copied to another host.
 */
export async function readBackups(
  places: readonly SurvivorPaths[],
  env: CliOutput["env"] = {},
): Promise<SeenBackups> {
  const timelines: SeenBackups["timelines"][number][] = [];
  const errors: string[] = [];
  const tried = new Set<string>();
  for (const { directory } of places) {
    const noted = await asMemberUser({ directory }, (at) =>
      readNotedLocation(hostDisk, at.directory),
    ).catch((error: unknown) => void errors.push(errorText(error)));
    const location = env["ETCD_BACKUP_LOCATION"] || noted?.location;
    if (location === undefined || tried.has(location)) continue;
    tried.add(location);
    try {
      const read = () => readLocation({ allowsInstanceMetadata: false, ...noted, location }, env);
      // The member's user chose a noted path, and must not choose what root reads.
      const isUsers = !env["ETCD_BACKUP_LOCATION"] && !isS3Url(location);
      const found = await (isUsers ? asMemberUser({ directory }, read) : read());
      timelines.push(...found.map((one) => ({ ...one, location })));
    } catch (error) {
      errors.push(errorText(error));
    }
  }
  return { timelines, errors };
}

function readLocation(
  { location, allowsInstanceMetadata }: NotedLocation,
  env: NonNullable<CliOutput["env"]>,
): Promise<BackupTimeline[]> {
  const flagNames = { identity: "", instanceMetadata: "the member's --backup-instance-metadata" };
  return withLocation(
    location,
    { disk: hostDisk, env, allowsInstanceMetadata, flagNames },
    (opened) => {
      const read = async (): Promise<BackupTimeline[]> => {
        if ((await opened.local?.exists("")) === false)
          throw new Error(`${location} does not exist`);
        return readBackupTimelines(opened);
      };
      const late = Promise.withResolvers<never>();
      const timer = systemTimers.after(READ_MS_MAX, () =>
        late.reject(new Error(`reading ${location} took over ${READ_MS_MAX / 1000} s`)),
      );
      return Promise.race([read(), late.promise]).finally(() => timer.cancel());
    },
  );
}
