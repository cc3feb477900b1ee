/**
 * `backup verify`: tests a backup location by restoring from it into a temporary directory, which
 * is then removed.
 */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { formatDuration } from "#base";
import { openLmdbBackend } from "#backend";
import { type BackupLocation, restoreBackups, type RestoreTarget, withLocation } from "#backup";
import {
  BACKUP_ACCESS_FLAGS,
  badArgs,
  CliError,
  durationFlag,
  pathFlag,
  readBackupAccess,
} from "#cli";
import { hostDisk, systemClock, systemDigests, systemTimers } from "#host";
import { checkBackupLocation, LOCATION_FLAG, readTarget, TARGET_FLAGS } from "./backup-target.ts";
import { type ResultField, printerOf } from "./print.ts";
import { withScratch } from "./scratch.ts";
import type { UtlCommand } from "./types.ts";

interface Verified {
  readonly revision: number;
  /** The timestamp of the newest backup file that the restore used. */
  readonly timeMs: number;
  readonly keys: number;
  readonly files: number;
  readonly digestsCompared: number;
  readonly shortfall: string | undefined;
}

export const backupVerify: UtlCommand = {
  usage: "[options] --from <location>",
  examples: [
    {
      line: "etcdutl backup verify --from s3://backups/prod --identity key.txt --max-age 1h",
      says: "exit with 1 unless a state of the last hour can be restored",
    },
  ],
  flags: [
    LOCATION_FLAG,
    ...TARGET_FLAGS,
    ...BACKUP_ACCESS_FLAGS,
    durationFlag("max-age", "0s", "fail if the newest state is older than this; 0 accepts any age"),
    pathFlag("scratch-dir", "", "where to restore, with space for two stores; default $TMPDIR"),
  ],
  run: async ({ io }, words, flags) => {
    if (words.length > 0) {
      throw badArgs("backup verify takes no argument; give the location as --from");
    }
    const target = readTarget(flags)?.target ?? {};
    const maxAgeMs = flags.durationMs("max-age");
    if (maxAgeMs < 0) throw badArgs("--max-age must not be negative");
    if (maxAgeMs > 0 && (target.revision ?? target.timeMs) !== undefined) {
      throw badArgs("--max-age is about the newest state; omit --to-revision and --to-time");
    }
    const format = flags.text("write-out");
    const print = printerOf(format);
    await checkBackupLocation(flags.text("from"));
    const startMs = systemClock.wallMs();
    const options = { disk: hostDisk, ...readBackupAccess(flags, io) };
    const parent = flags.text("scratch-dir") || tmpdir();
    const scratchPlace = { parent, name: "verify", remedy: "give another --scratch-dir" };
    const verified = await withLocation(flags.text("from"), options, (location) =>
      withScratch(scratchPlace, (scratch) => restoreInto(scratch, location, target)),
    );
    if (maxAgeMs > 0) checkAge(verified, startMs, maxAgeMs);
    if (verified.shortfall !== undefined) io.stderr(`Warning: ${verified.shortfall}\n`);
    io.stdout(format === "simple" ? sentenceOf(verified) : print(fieldsOf(verified)));
  },
};

/** Restores into `scratch` like `snapshot restore`, including opening and indexing the store. */
async function restoreInto(
  scratch: string,
  location: BackupLocation,
  target: RestoreTarget,
): Promise<Verified> {
  const seen = { revision: 0, timeMs: 0, files: 0, digestsCompared: 0 };
  let shortfall: string | undefined;
  const { keys } = await restoreBackups({
    location,
    target,
    revisionBump: 0,
    name: "verify",
    members: [{ name: "verify", peerUrls: ["http://localhost:2380"] }],
    clusterToken: "verify",
    dataDirectory: join(scratch, "data"),
    walDirectory: undefined,
    acceptsOpenAccess: false,
    disk: hostDisk,
    clock: systemClock,
    timers: systemTimers,
    digests: systemDigests,
    openBackend: (directory) => openLmdbBackend({ directory }),
    onPlan: (plan) => {
      const { snapshot, segments, lost } = plan;
      shortfall = plan.shortfall;
      if (lost !== undefined) {
        throw new CliError(`${lost}; wait for the first snapshot, or check "holdfast health"`);
      }
      seen.timeMs = (segments.at(-1) ?? snapshot).timeMs;
      seen.files = 1 + segments.length;
    },
    onState: ({ revision, digestsCompared }) => {
      seen.revision = revision;
      seen.digestsCompared = digestsCompared;
    },
  });
  return { ...seen, keys, shortfall };
}

function checkAge({ revision, timeMs }: Verified, nowMs: number, maxAgeMs: number): void {
  const ageMs = nowMs - timeMs;
  if (Math.abs(ageMs) <= maxAgeMs) return;
  const distance = formatDuration(Math.ceil(Math.abs(ageMs) / 1000) * 1000);
  throw new CliError(
    `the newest backup (revision ${revision}, ${new Date(timeMs).toISOString()}) restores, but ` +
      (ageMs > 0
        ? `is ${distance} old, more than --max-age ${formatDuration(maxAgeMs)}; ` +
          'check the members with "holdfast health"'
        : `is dated ${distance} ahead, so its age is unknown; check the clocks`),
  );
}

function sentenceOf({ revision, timeMs, keys, files, digestsCompared }: Verified): string {
  return (
    `Restored revision ${revision} of ${new Date(timeMs).toISOString()}. Keys: ${keys}, ` +
    `files read: ${files}, state digests matched: ${digestsCompared}.\n`
  );
}

function fieldsOf({ revision, timeMs, keys, files, digestsCompared }: Verified): ResultField[] {
  return [
    { key: "revision", label: "Revision", column: "REVISION", value: revision },
    { key: "time", label: "Time", column: "TIME", value: new Date(timeMs).toISOString() },
    { key: "keys", label: "Keys", column: "KEYS", value: keys },
    { key: "files", label: "Files", column: "FILES", value: files },
    { key: "digests", label: "Digests", column: "DIGESTS MATCHED", value: digestsCompared },
  ];
}
