/**
 * Replaces etcd's files with Holdfast's, or the reverse, so that a crash at any point leaves either
 * the old files untouched or a conversion that the next start finishes.
 *
 * The new files are written beside the old ones, as `<name>.converting`. One journal then renames
 * the old files to `<name>.before-import-<time>` or `<name>.before-export-<time>`, and gives the
 * new ones their names.
 *
 * Every rename stays within its directory, because any of them can be a volume of its own.
 */
import { type DataPlace, type JournalPath, type Rename, runJournal } from "../journal.ts";
import { pathsOf, type DataDirectory, entryName } from "../layout.ts";

export type Area = "member" | "snap" | "wal";

export interface Replacement {
  readonly area: Area;
  /** Files to set aside, in this order, if they exist. */
  readonly old: readonly string[];
  /** The new files, already written to `stagedPath`. */
  readonly staged: readonly string[];
}

const STAGED = entryName("staged");
const AREAS: readonly Area[] = ["member", "snap", "wal"];

function directoryOf(paths: DataDirectory, area: Area): string {
  return { member: paths.member, snap: paths.snapshots, wal: paths.wal }[area];
}

export function stagedPath(paths: DataDirectory, area: Area, name: string): string {
  return `${directoryOf(paths, area)}/${name}${STAGED}`;
}

export async function discardStaged({ disk, paths }: DataPlace): Promise<void> {
  for (const area of AREAS) {
    const directory = directoryOf(paths, area);
    if (!(await disk.exists(directory))) continue;
    for (const name of await disk.list(directory)) {
      if (name.includes(STAGED)) await disk.remove(`${directory}/${name}`);
    }
  }
}

/**
 * Renames the old files aside, and gives the staged files their final names. Resolves with the
 * suffix that was added to the names of the old files.
 */
export async function commitConversion(
  place: DataPlace,
  { kind, wallMs }: { readonly kind: "import" | "export"; readonly wallMs: number },
  replacements: readonly Replacement[],
): Promise<string> {
  const { disk, paths } = place;
  const time = new Date(wallMs).toISOString().replace(/[-:.]/g, "");
  const suffix = entryName(kind === "import" ? "beforeImport" : "beforeExport", "", time);
  const renames: Rename[] = [];
  for (const { area, old, staged } of replacements) {
    const names = await disk.list(directoryOf(paths, area));
    const present = old.filter((name) => names.includes(name));
    renames.push(...present.map((name) => renameIn(area, name, name + suffix)));
    renames.push(...staged.map((name) => renameIn(area, name + STAGED, name)));
  }
  await runJournal(place, { kind: "conversion", renames });
  return suffix;
}

export function renameIn(area: Area, from: string, to: string): Rename {
  const directory = directoryOf(pathsOf("<data>", "<wal>"), area) as JournalPath;
  return { from: `${directory}/${from}`, to: `${directory}/${to}` };
}
