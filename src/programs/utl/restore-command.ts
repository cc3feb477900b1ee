/** `snapshot restore`: creates the data directory of a member of a new cluster (UT-03, UT-04). */
import { resolve } from "node:path";
import { unexpandedPath } from "#base";
import { loggedRestore, SAFE_BUMP } from "#backup";
import {
  BACKUP_ACCESS_FLAGS,
  badArgs,
  type Flags,
  parseInitialCluster,
  parsePeerUrls,
  pathFlag,
  readBackupAccess,
  switchFlag,
  textFlag,
} from "#cli";
import { formatId, pathsOf, type RestoredMember } from "#datadir";
import { calledAs } from "#host/process-name";
import { BACKUP_FLAGS, checkBackupLocation, readTarget } from "./backup-target.ts";
import { checkMembers } from "./initial-cluster.ts";
import { type LogLine, lineWriter } from "./log-lines.ts";
import { refuseNonFile } from "./restore-input.ts";
import { type NewMember, restoreFile, restoreLocation } from "./restore-source.ts";
import type { UtlCommand } from "./types.ts";
import { decimalFlag, readDecimal } from "./values.ts";

export const restore: UtlCommand = {
  usage: "[options] <file> | --from <location>",
  examples: [
    {
      line: "etcdutl snapshot restore snap.db --data-dir /var/lib/holdfast/m1",
      says: "restore a snapshot file",
    },
    {
      line: "etcdutl snapshot restore --from /backups --data-dir /var/lib/holdfast/m1",
      says: "restore the latest state in the scheduled backups",
    },
    {
      line: "etcdutl snapshot restore --from s3://backups/prod --identity key.txt --data-dir m1",
      says: "restore encrypted backups from a bucket",
    },
    {
      line: "etcdutl snapshot restore --from /backups --to-revision 300450 --data-dir m1",
      says: "restore the state at a revision",
    },
    {
      line: "etcdutl snapshot restore --from /backups --to-time 2026-11-21T15:04:00Z --data-dir m1",
      says: "restore the state at a point in time",
    },
  ],
  flags: [
    pathFlag("data-dir", "", "data directory to create; default <name>.etcd"),
    pathFlag("wal-dir", "", "WAL directory to create; default inside --data-dir"),
    textFlag("name", "default", "name of this member"),
    textFlag("initial-cluster", "default=http://localhost:2380", "members of the new cluster"),
    textFlag(
      "initial-cluster-token",
      "",
      "token of the new cluster; " +
        "by default derived from a snapshot file's checksum, else etcd-cluster",
    ),
    textFlag("initial-advertise-peer-urls", "http://localhost:2380", "peer URLs of this member"),
    ...BACKUP_FLAGS,
    ...BACKUP_ACCESS_FLAGS,
    switchFlag(
      "without-auth",
      "restore a snapshot that has authentication enabled, and disable it",
    ),
    switchFlag(
      "skip-hash-check",
      "skip the integrity check; required for a copy of member/snap/db or of a store's .mdb file",
    ),
    decimalFlag("initial-memory-map-size", "accepted for compatibility and ignored"),
    decimalFlag(
      "bump-revision",
      "amount to add to the revision; default 1000000000, but 0 for a file if run as etcdutl",
    ),
    switchFlag(
      "mark-compacted",
      "mark the new revision as compacted; required if, and only if, --bump-revision > 0",
    ),
  ],
  run: async ({ io }, files, flags) => {
    const backups = readTarget(flags);
    const [snapshotPath = ""] = files;
    if (files.length !== (backups === undefined ? 1 : 0)) {
      const problem =
        backups === undefined ? "requires exactly one argument" : "takes no file with --from";
      throw badArgs(`snapshot restore ${problem}`);
    }
    const revisionBump = readBump(flags);
    readDecimal(flags, "initial-memory-map-size");
    await checkInput(backups?.location, snapshotPath);
    const member = newMemberOf(flags);
    const paths = pathsOf(member.dataDirectory, member.walDirectory);
    const fields = {
      path: backups?.location ?? snapshotPath,
      "wal-dir": paths.wal,
      "data-dir": member.dataDirectory,
      "snap-dir": paths.snapshots,
    };
    const log = lineWriter(io);
    for (const name of ["data-dir", "wal-dir"]) {
      const warning = unexpandedPath(name, flags.text(name), resolve);
      if (warning !== undefined) lineWriter(io, "warn")(warning, {});
    }
    log("restoring snapshot", fields);
    const restored = await (backups === undefined
      ? restoreFile(snapshotPath, member, revisionBump ?? fileBump())
      : restoreLocation(
          backups,
          readBackupAccess(flags, io),
          member,
          loggedRestore({ info: log, warn: lineWriter(io, "warn") }, revisionBump),
        ));
    logMembers(restored, log);
    for (const alarm of restored.droppedAlarms) {
      log("dropped an alarm of the old cluster", { alarm });
    }
    log("restored snapshot", { ...fields, revision: restored.revision, keys: restored.keys });
  },
};

/** Throws a specific error if a file was given in place of a directory, or the reverse. */
async function checkInput(location: string | undefined, snapshotPath: string): Promise<void> {
  if (location === undefined) return refuseNonFile(snapshotPath);
  await checkBackupLocation(location, "to restore a snapshot, give it without --from");
}

/** Returns the restore options that are the same for a snapshot file and for scheduled backups. */
function newMemberOf(flags: Flags): NewMember {
  const name = flags.text("name");
  const members = parseInitialCluster(flags.text("initial-cluster"));
  checkMembers(members, name, parsePeerUrls(flags.text("initial-advertise-peer-urls")));
  const hasToken = flags.isGiven("initial-cluster-token");
  return {
    name,
    members,
    dataDirectory: flags.text("data-dir") || `${name}.etcd`,
    walDirectory: flags.text("wal-dir") || undefined,
    clusterToken: hasToken ? flags.text("initial-cluster-token") : undefined,
    acceptsOpenAccess: flags.on("without-auth"),
    skipHashCheck: flags.on("skip-hash-check"),
  };
}

/** The value of --bump-revision; undefined if the flag is not given. */
function readBump(flags: Flags): number | undefined {
  const bump = readDecimal(flags, "bump-revision");
  if (bump > 0 !== flags.on("mark-compacted")) {
    throw badArgs("--mark-compacted required if --revision-bump > 0");
  }
  return flags.isGiven("bump-revision") ? bump : undefined;
}

/**
 * The default bump for a snapshot file. It is a constant, because all hosts must reach the same
 * revision. Tools that run etcdutl or etcdctl get etcd's default, since they may compare revisions.
 */
function fileBump(): number {
  return calledAs().startsWith("etcd") ? 0 : SAFE_BUMP;
}

function logMembers(restored: RestoredMember, log: LogLine): void {
  for (const member of restored.members) {
    log("added member", {
      "cluster-id": formatId(restored.clusterId),
      "local-member-id": "0",
      "added-peer-id": formatId(member.id),
      "added-peer-peer-urls": member.peerUrls,
      "added-peer-is-learner": false,
    });
  }
}
