/**
 * `rehearse`: tries a migration from etcd on a temporary copy of its data. etcd's own files are
 * only read.
 */
import { realpathSync } from "node:fs";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { errorText, humanBytes } from "#base";
import { badArgs, CliError, CliExit, type CliOutput, pathFlag } from "#cli";
import { type DataDirectory, pathsOf } from "#datadir";
import { hostDisk } from "#host";
import { rehearseStart } from "#server/import-checks";
import { configConflict, type TriedOptions, tryOptions } from "#server/migration";
import { SnapshotCorrupt } from "#snapshot";
import { walExists } from "#wal";
import { decompressedBytes, isDirectory } from "../restore-input.ts";
import { withScratch } from "../scratch.ts";
import type { UtlCommand } from "../types.ts";
import { HistoryIncomplete } from "./etcd-store.ts";
import { reportOf, textOf } from "./report.ts";
import { copySource, findSource, type Source } from "./source.ts";
import { type Conflict, type Trial, tryDirectory, trySnapshot } from "./trial.ts";
import { Workshop } from "./workshop.ts";

/**
 * The exit codes if something blocks the migration, or if Holdfast's results differ from etcd's. 1
 * means that the rehearsal itself failed, and other commands use 2 to 7.
 */
const EXIT_CODES = { blocked: 8, differs: 9 } as const;
/** The estimated size of the new store, as a multiple of the size of etcd's files. */
const STORE_FACTOR = 1.5;
/**
 * Space left free for an etcd on the same file system, which exits if it cannot add a 64 MB WAL
 * file.
 */
const SPARE_BYTES = 320_000_000;
const REMEDY = "give another --scratch-dir";
const DAMAGE = /^(DataDirectoryError|MalformedError|SnapshotCorrupt|SnapshotRefused|WalCorrupt)$/;

export const rehearse: UtlCommand = {
  usage: "--data-dir <path> [options] [-- <etcd's flags>]",
  description:
    "Only reads etcd's files. Exits with 0 if the member is ready to migrate, 8 if something " +
    "blocks that,\n9 if Holdfast's results differ from etcd's, and 1 if there is no verdict.",
  examples: [
    {
      line: "etcdutl rehearse --data-dir /var/lib/etcd -- --config-file /etc/etcd/etcd.yml",
      says: "check a stopped member's data and options",
    },
    { line: "etcdutl rehearse --data-dir snap.db -w json", says: "check a snapshot" },
  ],
  flags: [
    {
      ...pathFlag("data-dir", "", "etcd's data directory, a copy of it, or a snapshot file"),
      isRequired: true,
    },
    pathFlag(
      "scratch-dir",
      "",
      "where to work, with space for 2.5 times the data; default $TMPDIR",
    ),
  ],
  run: async ({ io, dashAt }, words, flags) => {
    if ((dashAt ?? words.length) > 0) {
      throw badArgs(
        "rehearse takes no argument; give the data as --data-dir, and etcd's flags after --",
      );
    }
    if (words[0]?.startsWith("-") === false) {
      throw badArgs("give only etcd's flags after --, without the name of the program");
    }
    const format = flags.text("write-out");
    if (format !== "simple" && format !== "json")
      throw badArgs("rehearse prints -w simple or json");
    const path = flags.text("data-dir");
    if (path === "") throw badArgs("--data-dir is empty");
    const options = await tryOptions(words);
    const source = await sourceOf(path, options);
    const { freeBytes } = await hostDisk.space(path);
    const parent = flags.text("scratch-dir") || tmpdir();
    await checkScratch(parent, source);
    const place = { parent, name: "rehearse", remedy: REMEDY };
    const { trial, start } = await withScratch(place, async (scratch) => {
      const { config, refusal } = options;
      const conflict: Conflict = (data) => configConflict(config, data);
      const tried = await tryCopy(source, pathsOf(scratch), conflict, io);
      const written = source.paths ? [path, pathsOf(path).snapshots, source.paths.wal] : [];
      const checked =
        refusal === undefined && (await rehearseStart(config, tried.state, scratch, written));
      return { trial: tried, start: checked || {} };
    });
    const report = reportOf(trial, { path, wal: source.paths?.wal, options, start, freeBytes });
    io.stdout(format === "json" ? `${JSON.stringify(report)}\n` : textOf(report, trial));
    if (report.verdict !== "ready") throw new CliExit(EXIT_CODES[report.verdict]);
  },
};

async function sourceOf(path: string, options: TriedOptions): Promise<Source> {
  try {
    return await findSource(path, await walDirectoryOf(path, options));
  } catch (error) {
    const { code, path: denied = path } = error as NodeJS.ErrnoException;
    // Do not give the usual advice to change the files' owner, which would lock etcd out.
    if (code === "EACCES") {
      throw new CliError(`cannot read ${denied}: permission denied; run as etcd's user or as root`);
    }
    // Mention the invalid options too: they may contain the --wal-dir that would locate the WAL.
    if (options.refusal === undefined || !(error instanceof CliError)) throw error;
    throw new CliError(`${error.message}; and etcd's options are refused: ${options.refusal}`);
  }
}

/**
 * The separate WAL directory to read, if any. etcd's --wal-dir belongs to the original data
 * directory, so it is ignored for a copy that contains its own WAL.
 */
async function walDirectoryOf(path: string, { config }: TriedOptions): Promise<string | undefined> {
  const isOriginal = resolve(config.dataDirectory) === resolve(path);
  const hasOwn = isDirectory(path) && (await walExists(hostDisk, pathsOf(path).wal));
  return isOriginal || !hasOwn ? config.walDirectory : undefined;
}

function bytesOf(files: Source["files"]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}

async function checkScratch(parent: string, { path, paths, files }: Source): Promise<void> {
  if (!(await hostDisk.exists(parent))) throw new CliError(`${parent} does not exist; ${REMEDY}`);
  for (const directory of paths === undefined ? [] : [paths.root, paths.wal]) {
    if (!`${realpathSync(parent)}/`.startsWith(`${realpathSync(directory)}/`)) continue;
    throw new CliError(`${parent} is in ${directory}, where a rehearsal writes nothing; ${REMEDY}`);
  }
  const copied = bytesOf(files);
  const unpacked = paths === undefined ? await decompressedBytes(path) : undefined;
  const built = Math.ceil(STORE_FACTOR * (unpacked ?? copied));
  const needed = copied + (unpacked ?? 0) + built + SPARE_BYTES;
  const { freeBytes } = await hostDisk.space(parent);
  if (freeBytes >= needed) return;
  throw new CliError(
    `a rehearsal of ${path} needs ${humanBytes(needed)} of scratch space, and ${parent} has ` +
      `${humanBytes(freeBytes)} free; ${REMEDY}`,
  );
}

async function tryCopy(
  source: Source,
  copy: DataDirectory,
  conflict: Conflict,
  io: CliOutput,
): Promise<Trial> {
  const { isTTY, columns } = process.stderr;
  const stdout = (text: string | Uint8Array): void => io.stderr(text.toString());
  const shop = new Workshop({ isTerminal: isTTY, columns: columns || 80, stdout });
  await shop.step("copying", bytesOf(source.files), () =>
    copySource(source, copy, (bytes) => shop.count(bytes)),
  );
  const walBytes = bytesOf(source.files.filter(({ area }) => area === "wal"));
  try {
    return await (source.paths === undefined
      ? trySnapshot(shop, copy, conflict)
      : tryDirectory(shop, copy, walBytes, conflict));
  } catch (error) {
    throw explained(error, source, copy);
  }
}

/** Rewrites an error to show etcd's paths instead of the scratch copies, and adds advice. */
function explained(error: unknown, { path, paths }: Source, copy: DataDirectory): unknown {
  const isDamage = error instanceof HistoryIncomplete || DAMAGE.test((error as Error).name);
  if (!isDamage && !(error instanceof CliError)) return error;
  const text = errorText(error);
  if (paths === undefined) {
    return new CliError(`no verdict: ${text.replaceAll(`${copy.snapshots}/db`, () => path)}`);
  }
  // Drop the error's own advice, which is meant for a member that fails to start.
  const fault =
    error instanceof SnapshotCorrupt
      ? `${error.path} is corrupt at offset ${error.offset}`
      : (text.split("; ")[0] as string);
  return new CliError(
    "no verdict: " +
      `${fault.replaceAll(copy.wal, () => paths.wal).replaceAll(copy.root, () => path)}; ` +
      "if the files were copied while etcd ran, rehearse on a stopped member or a snapshot; " +
      "otherwise they are damaged, so replace this member",
  );
}
