/** Restores a snapshot file or scheduled backups into a new data directory. */
import { closing } from "#base";
import { openLmdbBackend } from "#backend";
import { type RestoreBackupsOptions, restoreBackups, withLocation } from "#backup";
import { badArgs, type CliOutput, type Flags, readBackupAccess } from "#cli";
import { type RestoredMember, type RestoreOptions, restoreSnapshot } from "#datadir";
import { hostDisk, sha256OfFile, systemClock, systemDigests, systemTimers } from "#host";
import { permitToBeginAlone } from "#lineage";
import { isS3Url } from "#s3/location";
import { checksumIn } from "#snapshot";
import { type BackupTarget, checkBackupLocation, readTargetIn } from "./backup-target.ts";
import { isDirectory, refuseNonFile, withPlainSnapshot } from "./restore-input.ts";
import { withRestoreTarget } from "./restore-target.ts";

/** The same default as etcd's. */
const TOKEN_DEFAULT = "etcd-cluster";

export interface NewMember
  extends Pick<RestoreOptions, "acceptsOpenAccess" | "dataDirectory" | "members" | "name"> {
  readonly walDirectory: string | undefined;
  /** By default derived from a snapshot file's checksum. */
  readonly clusterToken: string | undefined;
  readonly skipHashCheck: boolean;
}

const SYSTEM = {
  disk: hostDisk,
  clock: systemClock,
  timers: systemTimers,
  digests: systemDigests,
  openBackend: (directory: string) => openLmdbBackend({ directory, isDraft: true }),
  sha256OfFile,
};

export function restoreFile(
  path: string,
  member: NewMember,
  revisionBump: number,
): Promise<RestoredMember> {
  return withRestoreTarget(member, (place) =>
    withPlainSnapshot(path, place.dataDirectory, async (snapshotPath) =>
      restoreSnapshot({
        ...SYSTEM,
        ...member,
        ...place,
        clusterToken: member.clusterToken ?? (await tokenOf(snapshotPath)),
        snapshotPath,
        permit: permitToBeginAlone,
        revisionBump,
      }),
    ),
  );
}

export function restoreLocation(
  { location, target }: BackupTarget,
  access: ReturnType<typeof readBackupAccess>,
  member: NewMember,
  progress: Pick<RestoreBackupsOptions, "revisionBump" | "onPlan" | "onState" | "onLeftOut">,
): Promise<RestoredMember> {
  return withRestoreTarget(member, (place) =>
    withLocation(location, { disk: hostDisk, ...access }, (opened) =>
      restoreBackups({
        ...SYSTEM,
        ...member,
        ...progress,
        ...place,
        clusterToken: member.clusterToken ?? TOKEN_DEFAULT,
        location: opened,
        target,
        skipDigests: member.skipHashCheck,
      }),
    ),
  );
}

/**
 * Derives the cluster token from the snapshot file's checksum, if it has one. Every host that
 * restores the file gets the same token, but it differs from the lost cluster's token. Cluster and
 * member IDs derive from the token, so an old member that comes back cannot join the new cluster.
 */
async function tokenOf(snapshotPath: string): Promise<string> {
  return closing(hostDisk.open(snapshotPath, "read"), async (file) => {
    const checksum = await checksumIn(file);
    return checksum === undefined ? TOKEN_DEFAULT : `restored-${checksum.toString("hex")}`;
  });
}

interface Draft {
  /** A snapshot file or a backup location. */
  readonly from: string;
  readonly env: NonNullable<CliOutput["env"]>;
  readonly allowsInstanceMetadata: boolean;
  readonly directory: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/**
 * Restores the state that `flags` select, for `holdfast disaster restore`. The revision is not
 * bumped. Returns the highest revision in the source, and what the operator must know of the state.
 */
export async function restoreDraft(
  { from, directory, name, peerUrls, ...given }: Draft,
  flags: Flags,
): Promise<RestoredMember & { newestRevision: number; notes: string[] }> {
  const target = readTargetIn(flags);
  const member = {
    ...{ name, members: [{ name, peerUrls }], dataDirectory: directory, walDirectory: undefined },
    ...{ clusterToken: undefined, acceptsOpenAccess: false },
    skipHashCheck: flags.on("skip-hash-check"),
  };
  if (flags.isGiven("from") && !isS3Url(from) && !isDirectory(from)) {
    await refuseNonFile(from);
    if (!(await hostDisk.exists(from))) throw badArgs(`--from: ${from} does not exist`);
    if (Object.keys(target).length > 0 || flags.isGiven("identity")) {
      throw badArgs(
        `${from} is a snapshot file, but --to-revision, --to-time, --incarnation and --identity ` +
          "need scheduled backups",
      );
    }
    const restored = await restoreFile(from, member, 0);
    return { ...restored, newestRevision: restored.revision, notes: [] };
  }
  await checkBackupLocation(from);
  const access = readBackupAccess(flags, given);
  access.allowsInstanceMetadata ||= given.allowsInstanceMetadata;
  const found = { newestRevision: 0, notes: [] as string[] };
  const restored = await restoreLocation({ location: from, target }, access, member, {
    revisionBump: 0,
    onState: () => undefined,
    onPlan: ({ snapshot, segments, lost, shortfall, newestRevision }) => {
      const time = new Date((segments.at(-1) ?? snapshot).timeMs).toISOString();
      const warnings = [lost, shortfall].flatMap((text) => (text ? `WARNING: ${text}.` : []));
      found.newestRevision = newestRevision;
      found.notes = [`It was backed up at ${time}.`, ...warnings];
    },
  });
  return { ...restored, ...found };
}
