/** `dump`: lists a table of a snapshot, a backup or a stopped member, or the member's WAL. */
import { plural, shellLine } from "#base";
import {
  BACKUP_ACCESS_FLAGS,
  badArgs,
  CliError,
  type Flags,
  pathFlag,
  switchFlag,
  textFlag,
} from "#cli";
import { formatId } from "#datadir";
import { DirectoryInUse } from "#host";
import { checkBackupLocation, readTarget, TARGET_FLAGS } from "../backup-target.ts";
import { isDirectory } from "../restore-input.ts";
import { withBackups } from "../stored-state.ts";
import type { UtlCommand } from "../types.ts";
import { readSources, readSpan, SOURCE_FLAGS } from "./arguments.ts";
import { inScratch, withLocalState } from "./local-state.ts";
import { type Source, withMemberFiles } from "./member-files.ts";
import { InspectOutput, uncommittedNote } from "./output.ts";
import { type Table, TABLES } from "./tables.ts";
import { describeEntry, readEntries } from "./wal-entries.ts";

/** `snapshot save` takes only one endpoint. */
const ONE_ENDPOINT = "ETCDCTL_ENDPOINTS=$(echo $ETCDCTL_ENDPOINTS | cut -d, -f1)";
const TABLE_NAMES = [...Object.keys(TABLES), "all"];

export const dump: UtlCommand = {
  usage: "[options] <data-dir | file | --from location>",
  description:
    "Reads Holdfast's or etcd's data without changing it, including member.quarantine-* and\n" +
    "before-disaster-*. To list a table, it needs space for a copy of the store in TMPDIR.",
  examples: [
    { line: "etcdutl dump snap.db --prefix /app/", says: "list some keys of a snapshot" },
    { line: "etcdutl dump --from /backups --table leases", says: "list a backup's leases" },
    { line: "etcdutl dump /var/lib/holdfast --wal", says: "list a stopped member's WAL" },
  ],
  flags: [
    textFlag("table", "keys", `what to list: ${TABLE_NAMES.join(", ")}`, TABLE_NAMES),
    ...SOURCE_FLAGS,
    switchFlag("wal", "list the entries in the WAL, instead of a table"),
    pathFlag("from", "", "backup location to read: a directory or s3://BUCKET/PREFIX"),
    ...TARGET_FLAGS,
    ...BACKUP_ACCESS_FLAGS,
  ],
  arity: [0, 1],
  run: async ({ io }, args, flags) => {
    const output = new InspectOutput(flags);
    const backup = readTarget(flags);
    const [source] = readSources(args, flags);
    if (flags.on("wal")) return await dumpWal(walSourceOf(source, flags), output);
    const tables = readTables(flags);
    const list = (from: Source): Promise<void> => dumpTables(from, tables, flags, output);
    if (source !== undefined && backup === undefined) {
      return await list(source).catch((error: unknown) => {
        throw error instanceof DirectoryInUse ? withSnapshotAdvice(error, flags) : error;
      });
    }
    if (source !== undefined || backup === undefined) {
      throw badArgs("give one data directory or file, or a backup location as --from");
    }
    await checkBackupLocation(backup.location, "give a snapshot without --from");
    await withBackups({ flags, io }, backup.location, (backups) =>
      backups.withSnapshot(backup.target, (path) => list({ path, walDirectory: undefined })),
    );
  },
};

function readTables(flags: Flags): Table[] {
  const name = flags.text("table");
  if (!TABLE_NAMES.includes(name)) {
    throw badArgs(`there is no table "${name}"; give one of ${TABLE_NAMES.join(", ")}`);
  }
  const tables = name === "all" ? Object.values(TABLES) : [TABLES[name] as Table];
  if (flags.isGiven("prefix") && !tables.every(({ takesPrefix }) => takesPrefix)) {
    throw badArgs("--prefix applies only to the tables keys, leases and v2");
  }
  return tables;
}

function walSourceOf(source: Source | undefined, flags: Flags): Source {
  for (const name of ["prefix", "table", "from"]) {
    if (flags.isGiven(name)) throw badArgs(`--wal lists all entries, and takes no --${name}`);
  }
  if (source !== undefined && isDirectory(source.path)) return source;
  throw badArgs(`--wal needs a data directory${source ? `, not ${source.path}` : ""}`);
}

function withSnapshotAdvice(error: DirectoryInUse, flags: Flags): CliError {
  const given = ["table", "prefix", "write-out"]
    .filter((name) => flags.isGiven(name))
    .map((name) => `--${name}=${flags.text(name)}`);
  const line = shellLine("holdfast", "utl", "dump", "dump.db", ...given);
  return new CliError(
    `${error.message}\nTo inspect a running member, dump a snapshot of it:\n  ` +
      `${ONE_ENDPOINT} holdfast ctl snapshot save dump.db && ${line}`,
  );
}

function dumpTables(
  source: Source,
  tables: readonly Table[],
  flags: Flags,
  output: InspectOutput,
): Promise<void> {
  return withLocalState(source, async (state) => {
    const revision = state.store.currentRevision;
    for (const table of tables) {
      let count = 0;
      for await (const { title, head, fields } of table.rows(state, readSpan(flags))) {
        output.line(title, { type: table.type, ...head }, fields);
        count += 1;
      }
      const note = table === tables.at(-1) ? uncommittedNote(source.path, state) : "";
      output.line(`${note}${plural(count, table.noun)} at revision ${revision}.`, {
        type: "summary",
        [`${table.type}s`]: count,
        revision,
        committed_revision: state.committedRevision,
      });
    }
  });
}

async function dumpWal(source: Source, output: InspectOutput): Promise<void> {
  const { metadata, hardState, lastIndex } = await inScratch((scratch) =>
    withMemberFiles(source, scratch, ({ paths }) =>
      readEntries(paths.wal, (entry, committed) => {
        const { index, term } = entry;
        const { operation, ...fields } = describeEntry(entry);
        const start = `${index}  term ${term}${committed ? "" : "  uncommitted"}  ${operation}`;
        output.line(start, { type: "entry", index, term, committed, operation }, fields);
      }),
    ),
  );
  const [member, cluster] = [formatId(metadata.nodeId), formatId(metadata.clusterId)];
  const { commit } = hardState;
  output.line(
    `Member ${member} of cluster ${cluster}: the WAL ends at index ${lastIndex}, and is known ` +
      `to be committed up to ${commit}.`,
    { type: "summary", member, cluster, last_index: lastIndex, commit_index: commit },
  );
}
