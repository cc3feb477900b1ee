/**
 * Finishes the renames that a release up to 0.5.0 left half done, by handing the rest to the
 * journal. Its rejoin needs nothing here: rejoin.json is unchanged, and a move can be repeated.
 */
import { parentOf } from "#base";
import { type Area, renameIn } from "./etcd/conversion.ts";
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
} from "./journal.ts";
import { pathsOf, entryName, QUARANTINE_MARK } from "./layout.ts";
import { between, resumeMove, recoveryLayout, separateWalFiles } from "./move-aside.ts";
import { unsealed } from "./sealed-file.ts";
import { isVacant } from "./vacancy.ts";
import { readWhole } from "./whole-file.ts";

type Finished = Journal["kind"] | undefined;

/** The journal's file held a sealed list, without a header. */
export async function finishOldConversion(place: DataPlace): Promise<Finished> {
  const bytes = await readWhole(place.disk, place.paths.journal);
  const text = bytes && unsealed(bytes);
  if (text === undefined) return undefined;
  const listed = JSON.parse(text) as { area: Area; from: string; to: string }[];
  const renames = listed.map(({ area, from, to }) => renameIn(area, from, to));
  return resumeJournal(place, { kind: "conversion", renames });
}

/** `agent.moving` held the suffix that rejoin.json, `member` and the WAL got, in that order. */
export async function finishOldMove(place: DataPlace): Promise<Finished> {
  const { disk } = place;
  const { member, oldMove, rejoin } = place.paths;
  const suffix = (await readWhole(disk, oldMove))?.toString();
  if (suffix === undefined) return undefined;
  if (suffix === "") throw stuck(place.paths, "move", `${oldMove} is damaged`);
  // A member that was not touched yet, or was created since, may have been run without an agent.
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

/** `disaster.ready` held the plan and the new member. */
export async function finishOldRecovery(place: DataPlace): Promise<Finished> {
  const { disk, paths } = place;
  const ready = paths.oldRecovery;
  if (!(await disk.exists(ready))) return undefined;
  // The plan was removed only after all renames.
  if (await disk.exists(`${ready}/plan.json`)) {
    const plan = JSON.parse((await disk.readFile(`${ready}/plan.json`)).toString()) as Plan;
    // The command that finished a recovery in its place needed no --wal-dir.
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
    // The old files were gathered in a directory that got its name once it had them all.
    const partial: JournalPath = `${wal.kept}.partial`;
    if (!(await has(wal.kept))) {
      if (!(await has(wal.draft))) {
        const reason = `the new WAL is missing (is --wal-dir the same as before? It was ${log?.place})`;
        throw stuck(place.paths, "recovery", reason);
      }
      if (await has(partial)) renames.push({ from: partial, to: wal.kept });
      renames.push(...between("<wal>", wal.kept, await separateWalFiles(place)));
    }
    renames.push(...between(wal.draft, "<wal>", await list(wal.draft)));
  }
  const ready: JournalPath = `<data>/${entryName("oldRecovery")}`;
  if (await has(`${ready}/member`)) renames.push(...between(ready, "<data>", ["member"]));
  // No scratch: a journal that is dropped must leave the new files for the next attempt.
  await runJournal(place, { kind: "recovery", renames });
  if (wal !== undefined) await removeDurably(place.disk, pathOf(place, wal.draft));
}
