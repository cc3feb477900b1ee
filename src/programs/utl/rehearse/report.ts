/**
 * Decides from the results of a rehearsal whether the member is ready to migrate, and formats the
 * report.
 */
import { resolve } from "node:path";
import { humanBytes, shellWord } from "#base";
import type { TriedStart } from "#server/import-checks";
import type { TriedOptions } from "#server/migration";
import type { Migrated, Trial } from "./trial.ts";

const MIB = 2 ** 20;
/**
 * A member's memory need is estimated as a base amount plus a multiple of its key index's size, as
 * in docs/operating/capacity.md.
 */
const BASE_MEMORY_BYTES = 192 * MIB;
const MEMORY_PER_INDEX_BYTE = 2.5;
const MEMORY_STEP_BYTES = 256 * MIB;
/** Disk space for the first WAL segment and the preallocated next one. */
const NEW_WAL_BYTES = 128_000_000;
const DEFAULT_QUOTA_BYTES = 2 ** 31;
const MANUAL = "docs/operating/migration.md";
const MEMBERSHIP = "whether this member is still in its cluster: no other member responded";

/** The output of `-w json`. Programs rely on its fields, but not on the wording of the texts. */
export interface Report {
  readonly verdict: "ready" | "blocked" | "differs";
  readonly clusterVersion: string | null;
  readonly revision: number;
  readonly hash: number;
  readonly comparedEntries: number;
  readonly needs: { memoryBytes: number; diskBytes: number; seconds: number } | null;
  readonly differences: readonly string[];
  readonly blockers: readonly string[];
  readonly warnings: readonly string[];
  readonly notCompared: readonly string[];
  readonly next: string;
}

export interface Given {
  readonly path: string;
  readonly options: TriedOptions;
  readonly start: TriedStart;
  /** The WAL directory that was read. Undefined for a snapshot. */
  readonly wal: string | undefined;
  /** The free space on the file system of `path`. */
  readonly freeBytes: number;
}

export function reportOf(trial: Trial, given: Given): Report {
  const { etcd, minorVersion, migrated, differences } = trial;
  const { refusal } = given.options;
  const blockers = [
    ...(refusal === undefined ? [] : [`Holdfast does not start with these options: ${refusal}`]),
    ...(given.start.blocker === undefined ? [] : [given.start.blocker]),
    ...trial.blockers,
    ...trial.alarms.map(
      (name) => `the alarm ${name} is raised; remove its cause, then run "etcdctl alarm disarm"`,
    ),
  ];
  const verdict = differences.length > 0 ? "differs" : blockers.length > 0 ? "blocked" : "ready";
  return {
    verdict,
    clusterVersion: minorVersion === undefined ? null : `3.${minorVersion}`,
    revision: etcd.revision,
    hash: etcd.hash,
    comparedEntries: trial.entries,
    needs: migrated === undefined ? null : needsOf(migrated),
    differences,
    blockers,
    warnings: [
      ...given.options.warnings,
      ...(given.start.warnings ?? []),
      ...walWarnings(given),
      ...dataWarnings(trial),
      ...sizeWarnings(trial, given),
    ],
    notCompared: [
      ...trial.notCompared,
      ...(given.start.isMembershipUnknown === true ? [MEMBERSHIP] : []),
      ...(given.options.isGiven ? [] : ['etcd\'s flags: none were given after "--"']),
    ],
    next: nextOf(verdict, trial, given),
  };
}

function needsOf({ indexBytes, fileBytes, elapsedMs }: Migrated) {
  const memory = BASE_MEMORY_BYTES + MEMORY_PER_INDEX_BYTE * indexBytes;
  return {
    memoryBytes: Math.ceil(memory / MEMORY_STEP_BYTES) * MEMORY_STEP_BYTES,
    diskBytes: fileBytes + NEW_WAL_BYTES,
    seconds: Math.ceil(elapsedMs / 1_000),
  };
}

function walWarnings({ wal, options }: Given): string[] {
  const named = options.config.walDirectory;
  if (wal === undefined || named === undefined || resolve(named) === resolve(wal)) return [];
  return [`the WAL in ${wal} was rehearsed, and not the one in --wal-dir ${named}`];
}

function dataWarnings({ state, minorVersion }: Trial): string[] {
  const warnings: string[] = [];
  if (state?.hasV2Keys === true) {
    warnings.push(
      "keys were written through the v2 API; they are not imported, so save any that you need",
    );
  }
  if (minorVersion === 4 && state?.newest.members.length !== 1) {
    warnings.push(
      "etcd 3.4 cannot run beside Holdfast; stop all members before converting any, " +
        "or upgrade to etcd 3.5 first",
    );
  }
  return warnings;
}

function sizeWarnings({ migrated, state }: Trial, { path, options, freeBytes }: Given): string[] {
  if (migrated === undefined) return [];
  const { flags, memory } = options.config;
  const { memoryBytes, diskBytes } = needsOf(migrated);
  const quota = flags["quota-backend-bytes"] || DEFAULT_QUOTA_BYTES;
  const warnings: string[] = [];
  if (quota > 0 && migrated.usedBytes > quota) {
    warnings.push(
      `the store takes ${humanBytes(migrated.usedBytes)}, more than the quota of ` +
        `${humanBytes(quota)}; raise --quota-backend-bytes, or the member raises NOSPACE`,
    );
  }
  if (memory !== undefined && memory.limit < memoryBytes) {
    warnings.push(
      `the memory limit is ${Math.floor(memory.limit / MIB)} MiB; ` +
        `raise it to ${memoryBytes / MIB} MiB`,
    );
  }
  if (state !== undefined && freeBytes < diskBytes) {
    warnings.push(
      `${path} has ${humanBytes(freeBytes)} free, ` +
        `and a migration there needs ${humanBytes(diskBytes)}`,
    );
  }
  return warnings;
}

/** The advice on what to do next. It never repeats etcd's flags, which may hold a password. */
function nextOf(
  verdict: Report["verdict"],
  { state, minorVersion, lacksChecksum }: Trial,
  { path, start }: Given,
): string {
  if (verdict === "blocked") return "remove what blocks the migration, and rehearse again";
  if (verdict === "differs") {
    return (
      "do not migrate. If these files were copied while etcd ran, rehearse on a stopped member. " +
      'Otherwise compare the members with "etcdctl endpoint hashkv --cluster". Replace one ' +
      "that differs, or if they agree, report this output as a bug of Holdfast"
    );
  }
  if (state === undefined) {
    const file = shellWord(path) + (lacksChecksum ? " --skip-hash-check" : "");
    return (
      "rehearse on a stopped member's directory to check its WAL too, " +
      "or start a new cluster with " +
      `"holdfast utl snapshot restore ${file} --data-dir NEW-DIR" (${MANUAL})`
    );
  }
  if (start.isMembershipUnknown === true) {
    return (
      'check that "etcdctl member list" still has this member, or rehearse again while the ' +
      `others run and can be reached. Migrate only then (${MANUAL})`
    );
  }
  const where = minorVersion === 4 ? "on all members at once" : "on one member at a time";
  return (
    `take a backup with "etcdctl snapshot save before-holdfast.db". Then, ${where}, ` +
    `stop etcd and run "holdfast" with the same flags and environment (${MANUAL})`
  );
}

const HEADLINES: Readonly<Record<Report["verdict"], string>> = {
  ready: "READY: Holdfast takes this data, and all that was compared equals etcd's.",
  blocked: "BLOCKED: this member cannot be migrated as it is.",
  differs: "DIFFERS: Holdfast's results are not etcd's.",
};
const READY_IF_MEMBER =
  "READY only if this member has not been removed, which no other member could confirm.";

export function textOf(report: Report, { etcd, migrated }: Trial): string {
  const { needs, clusterVersion, comparedEntries } = report;
  const { lease, authUsers, authRoles } = etcd.rows;
  const facts = [
    `Data:      etcd ${clusterVersion ?? "of unknown version"}, ` +
      `revision ${etcd.revision}, HashKV ${etcd.hash}`,
  ];
  if (migrated !== undefined && needs !== null) {
    facts.push(
      `Imported:  keys ${migrated.keys}, leases ${lease.length}, ` +
        `users ${authUsers.length}, roles ${authRoles.length}`,
      `Replayed:  ${comparedEntries === 0 ? "no" : comparedEntries} ` +
        "WAL entries whose results etcd has stored",
      `Needs:     ${needs.memoryBytes / MIB} MiB of memory, ` +
        `${humanBytes(needs.diskBytes)} of free disk, about ${needs.seconds} s to convert`,
    );
  }
  const list = (title: string, lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : [[`${title}:`, ...lines.map((line) => `  - ${line}`)].join("\n")];
  const isConditional = report.verdict === "ready" && report.notCompared.includes(MEMBERSHIP);
  const headline = isConditional ? READY_IF_MEMBER : HEADLINES[report.verdict];
  const parts = [
    facts.join("\n"),
    ...list("Differences", report.differences),
    ...list("Blockers", report.blockers),
    ...list("Warnings", report.warnings),
    ...list("Not compared", report.notCompared),
    `${headline}\nNext: ${report.next}.`,
  ];
  return `${parts.join("\n\n")}\n`;
}
