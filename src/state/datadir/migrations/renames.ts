/**
 * Finishes the file renames of a conversion, move or recovery that was interrupted under a release
 * up to 0.5.0. Those releases recorded their progress in other formats, so this file works out the
 * remaining renames and has journal.ts perform them. An interrupted rejoin needs nothing here,
 * because the format of rejoin.json has not changed and its renames can be repeated.
 */
import { parentOf } from "#base";
import { type Area, renameIn } from "../etcd/conversion.ts";
import {
  type DataPlace,
  type Journal,
  type JournalPath,
  pathOf,
  removeDurably,
  type Rename,
  resumeJournal,
  runJournal,
  stuck,
} from "../journal.ts";
import { pathsOf, entryName, QUARANTINE_MARK } from "../layout.ts";
import { between, resumeMove, recoveryLayout, separateWalFiles } from "../move-aside.ts";
import { unsealed } from "../sealed-file.ts";
import { isVacant } from "../vacancy.ts";
import { readWhole } from "../whole-file.ts";

type Finished = Journal["kind"] | undefined;

/**
 * Finishes an import or export that an old release began. Its journal file is a checksummed list of
 * renames, without a header.
 */
export async function finishOldConversion(place: DataPlace): Promise<Finished> {
  const bytes = await readWhole(place.disk, place.paths.journal);
  const text = bytes && unsealed(bytes);
  if (text === undefined) return undefined;
  const listed = JSON.parse(text) as { area: Area; from: string; to: string }[];
  const renames = listed.map(({ area, from, to }) => renameIn(area, from, to));
  return resumeJournal(place, { kind: "conversion", renames });
}

/**
 * Finishes moving a member aside, if an old release began to. Old releases renamed rejoin.json,
 * `member` and the WAL, in that order, and stored the suffix of the new names in `agent.moving`.
 */
export async function finishOldMove(place: DataPlace): Promise<Finished> {
  const { disk } = place;
  const { member, oldMove, rejoin } = place.paths;
  let fault = "is damaged";
  const bytes = await readWhole(disk, oldMove, (error) => (fault = `cannot be read (${error})`));
  const suffix = bytes?.toString();
  if (suffix === undefined) return undefined;
  if (suffix === "") throw stuck(place.paths, "move", `${oldMove} ${fault}`);
  // Finish the move only if it is half done. If `member` has not been moved yet, or was created
  // after the move, it may since have been run without an agent and hold new writes.
  const isHalfDone = (await disk.exists(member + suffix))
    ? await isVacant(disk, member)
    : await disk.exists(rejoin + suffix);
  if (isHalfDone) {
    await resumeMove(place, { kind: "move", label: suffix.slice(QUARANTINE_MARK.length) });
  }
  await removeDurably(disk, oldMove);
  return isHalfDone ? "move" : undefined;
}

/** `disaster.ready/plan.json`. Its paths are absolute, and wrong if the directory has moved. */
interface Plan {
  readonly keptDirectory: string;
  readonly log?: { readonly place: string; readonly made: string };
}

/** Finishes an old release's recovery from the plan and new member in `disaster.ready`. */
export async function finishOldRecovery(place: DataPlace): Promise<Finished> {
  const { disk, paths } = place;
  const ready = paths.oldRecovery;
  if (!(await disk.exists(ready))) return undefined;
  // If plan.json is gone, all renames are done, because old releases removed it only after them.
  if (await disk.exists(`${ready}/plan.json`)) {
    const plan = JSON.parse((await disk.readFile(`${ready}/plan.json`)).toString()) as Plan;
    // Old releases finished a recovery without --wal-dir. So if that flag is not given and the data
    // directory has not moved, take the WAL directory from the plan.
    const usesPlan =
      paths.wal === pathsOf(paths.root).wal && parentOf(plan.keptDirectory) === paths.root;
    await followPlan(
      usesPlan ? { disk, paths: pathsOf(paths.root, plan.log?.place) } : place,
      plan,
    );
  }
  await removeDurably(disk, ready);
  return "recovery";
}

async function followPlan(place: DataPlace, { keptDirectory, log }: Plan): Promise<void> {
  const has = (path: JournalPath): Promise<boolean> => place.disk.exists(pathOf(place, path));
  const list = async (path: JournalPath): Promise<string[]> =>
    (await has(path)) ? place.disk.list(pathOf(place, path)) : [];
  const { kept, wal } = recoveryLayout({
    kind: "recovery",
    label: keptDirectory.slice(keptDirectory.lastIndexOf("-") + 1),
    wal: log && (parentOf(log.made) === log.place ? "inside" : "beside"),
  });
  const renames: Rename[] = [];
  for (const name of [entryName("member"), entryName("rejoin")]) {
    const isDue = (await has(`<data>/${name}`)) && !(await has(`${kept}/${name}`));
    if (isDue) renames.push(...between("<data>", kept, [name]));
  }
  if (wal !== undefined) {
    // Old releases moved the old WAL files into a ".partial" directory, and then renamed it.
    const partial: JournalPath = `${wal.kept}.partial`;
    if (!(await has(wal.kept))) {
      if (!(await has(wal.draft))) {
        const hint = `is --wal-dir the same as before? It was ${log?.place}`;
        const reason = `the new WAL is missing (${hint})`;
        throw stuck(place.paths, "recovery", reason);
      }
      if (await has(partial)) renames.push({ from: partial, to: wal.kept });
      renames.push(...between("<wal>", wal.kept, await separateWalFiles(place)));
    }
    renames.push(...between(wal.draft, "<wal>", await list(wal.draft)));
  }
  const ready: JournalPath = `<data>/${entryName("oldRecovery")}`;
  if (await has(`${ready}/member`)) renames.push(...between(ready, "<data>", ["member"]));
  // Do not pass the directories with the new files as `scratch`. After a crash before the first
  // rename they would be deleted, and the next attempt still needs them.
  await runJournal(place, { kind: "recovery", renames });
  if (wal !== undefined) await removeDurably(place.disk, pathOf(place, wal.draft));
}
