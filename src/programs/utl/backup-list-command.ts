/** `backup list`: what a backup location can restore. */
import { type TimelineInventory, readInventory, withLocation } from "#backup";
import { BACKUP_ACCESS_FLAGS, badArgs, CliError, readBackupAccess, table } from "#cli";
import { hostDisk } from "#host";
import { checkBackupLocation, LOCATION_FLAG } from "./backup-target.ts";
import type { UtlCommand } from "./types.ts";

const COLUMNS = ["incarnation", "from", "from revision", "to", "to revision", "restores"];

interface Point {
  readonly time: string;
  readonly revision: number;
}

/**
 * The backups of one timeline, as `backup list -w json` prints them. `ranges` can be restored. A
 * gap lies between two ranges, and excludes its `after` and `before` points.
 */
interface Listed {
  readonly incarnation: string;
  /** The value of `--incarnation` that selects this timeline. */
  readonly id: string;
  readonly directories: readonly string[];
  readonly ranges: readonly {
    readonly from: Point;
    readonly to: Point;
    readonly snapshots: number;
  }[];
  readonly gaps: readonly { readonly after: Point; readonly before: Point }[];
  /** The newest state that was archived but cannot be restored, since earlier files are missing. */
  readonly unreachable: Point | null;
}

export const backupList: UtlCommand = {
  usage: "[options] --from <location>",
  examples: [
    { line: "etcdutl backup list --from s3://backups/prod", says: "show what can be restored" },
  ],
  flags: [LOCATION_FLAG, ...BACKUP_ACCESS_FLAGS],
  run: async ({ io }, words, flags) => {
    if (words.length > 0)
      throw badArgs("backup list takes no argument; give the location as --from");
    const format = flags.text("write-out");
    if (format === "fields") throw new CliError("backup list prints a table or json");
    await checkBackupLocation(flags.text("from"));
    const options = { disk: hostDisk, ...readBackupAccess(flags, io) };
    const inventory = await withLocation(flags.text("from"), options, readInventory);
    const { ambiguity } = inventory;
    const needsIncarnation = ambiguity !== undefined;
    const timelines = inventory.timelines.map(listedOf);
    if (format === "json")
      return io.stdout(`${JSON.stringify({ histories: timelines, needsIncarnation })}\n`);
    io.stdout(table(COLUMNS, timelines.flatMap(rowsOf)));
    if (needsIncarnation) io.stdout(`These are ${ambiguity}, so a restore needs --incarnation.\n`);
  },
};

function listedOf({ incarnation, id, directories, ranges, stranded }: TimelineInventory): Listed {
  const listed = ranges.map(({ first, last, snapshots }) => ({
    from: pointOf(first),
    to: pointOf(last),
    snapshots,
  }));
  const gaps = listed.flatMap(({ from }, at) => {
    const before = listed[at - 1];
    return before === undefined ? [] : [{ after: before.to, before: from }];
  });
  const unreachable = stranded === undefined ? null : pointOf(stranded);
  return { incarnation, id, directories, ranges: listed, gaps, unreachable };
}

function pointOf(file: { readonly timeMs: number; readonly revision: number }): Point {
  return { time: new Date(file.timeMs).toISOString(), revision: file.revision };
}

/**
 * The table rows for one timeline. A gap after a lone snapshot gets no row, because retention
 * leaves such gaps on purpose.
 */
function rowsOf({ id, ranges, unreachable }: Listed): string[][] {
  const row = (from: Point | undefined, to: Point, restores: string): string[] => [
    id,
    ...[from, to].flatMap((point) => [point?.time ?? "", String(point?.revision ?? "")]),
    restores,
  ];
  const missing = (after: Point | undefined, to: Point, why: string): string[] =>
    row(after && { ...after, revision: after.revision + 1 }, to, `nothing: ${why}`);
  const rows = ranges.flatMap(({ from, to }, at) => {
    if (from.revision === to.revision) return [row(from, to, "this revision")];
    const next = ranges[at + 1]?.from;
    const hasGap = next !== undefined && next.revision > to.revision + 1;
    const gap = hasGap ? [missing(to, { ...next, revision: next.revision - 1 }, "gap")] : [];
    return [row(from, to, "every revision"), ...gap];
  });
  if (unreachable === null) return rows;
  const last = ranges.at(-1)?.to;
  return [...rows, missing(last, unreachable, last ? "a WAL file is missing" : "no snapshot")];
}
