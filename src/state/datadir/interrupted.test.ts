/** The journal and the mover under power loss, and what 0.5.0 left half done. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ignoring, parentOf, Prng } from "#base";
import { SimulatedDisk } from "#fakes";
import type { Disk } from "#io";
import { permitWithoutData } from "#lineage";
import { findDataDirectory } from "./data-directory.ts";
import { finishInterrupted } from "./interrupted.ts";
import type { DataPlace } from "./journal.ts";
import { pathsOf } from "./layout.ts";
import { moveMemberAside } from "./move-aside.ts";
import { sealed, unsealed } from "./sealed-file.ts";

/** Contents by path. */
type Files = Readonly<Record<string, string>>;
type Step = readonly [from: string, to: string];

const paths = pathsOf("/d", "/w");
const OLD: Files = {
  "/d/member/format": "old member",
  "/d/rejoin.json": "rejoin",
  "/w/0.wal": "old 0",
  "/w/1.wal": "old 1",
};
const MOVE = { kind: "move", label: "T" } as const;
const MOVE_STEPS = ["/d/rejoin.json", "/d/member", "/w/0.wal", "/w/1.wal"].map(
  (path): Step => [path, `${path}.quarantine-T`],
);
const MOVED = renamed(OLD, MOVE_STEPS);

function renamed(files: Files, steps: readonly Step[]): Files {
  const follow = (path: string, [from, to]: Step): string =>
    `${path}/`.startsWith(`${from}/`) ? to + path.slice(from.length) : path;
  return Object.fromEntries(
    Object.entries(files).map(([path, text]) => [steps.reduce(follow, path), text]),
  );
}

async function diskWith(files: Files): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  disk.renamesAcrossDirectories = true;
  for (const [path, text] of Object.entries(files)) {
    await disk.makeDirectory(parentOf(path));
    disk.place(path, Buffer.from(text));
    for (let at = path; at !== "/"; at = parentOf(at)) await disk.syncDirectory(parentOf(at));
  }
  return disk;
}

/** Omits the temporary files of interrupted writes. */
async function filesOf(disk: Disk, path = ""): Promise<Files> {
  const names = await disk.list(path).catch(ignoring("ENOTDIR"));
  if (names === undefined) return { [path]: (await disk.readFile(path)).toString() };
  const files = {};
  for (const name of names) {
    if (!name.endsWith(".tmp")) Object.assign(files, await filesOf(disk, `${path}/${name}`));
  }
  return files;
}

/** Yields each distinct state that a power loss during `work`, or after it, has left. */
async function* crashes(
  files: Files,
  work: (place: DataPlace) => Promise<unknown>,
): AsyncGenerator<SimulatedDisk> {
  const seen = new Set<string>();
  for (let step = 0, isDone = false; !isDone; step += 1) {
    for (let seed = 0; seed < 3; seed += 1) {
      const disk = await diskWith(files);
      const prng = new Prng(step * 3 + seed);
      disk.interruptNext(step, () => disk.crash(prng));
      await work({ disk: disk.session(), paths }).catch((error: unknown) => {
        if (disk.epoch === 0) throw error;
      });
      isDone = disk.epoch === 0;
      disk.crash(prng);
      const state = JSON.stringify([await filesOf(disk), await disk.list("/d")]);
      if (!seen.has(state)) yield disk;
      seen.add(state);
    }
  }
}

async function assertFinishes(files: Files, wanted: Files): Promise<void> {
  for await (const disk of crashes(files, finishInterrupted)) {
    await finishInterrupted({ disk, paths });
    assert.deepEqual(await filesOf(disk), wanted);
  }
}

async function assertAtomic(
  before: Files,
  move: Parameters<typeof moveMemberAside>[1],
  after: Files,
): Promise<void> {
  let halfDone = 0;
  for await (const disk of crashes(before, (place) =>
    moveMemberAside(place, move, permitWithoutData(), undefined),
  )) {
    const left = await filesOf(disk);
    const holds = (files: Files): boolean =>
      Object.entries(files).every(([path, text]) => left[path] === text);
    if (!holds(OLD) && !holds(after)) {
      halfDone += 1;
      assert.ok(await disk.exists("/d/proxy"), "etcd refuses");
      assert.equal(unsealed(await disk.readFile("/d/conversion.json")), undefined, "0.5.0 refuses");
      await assert.rejects(findDataDirectory(disk, "/d"), /was interrupted/);
    }
    const untouched = "/d/conversion.json" in left ? OLD : before;
    await assertFinishes(left, holds(OLD) ? untouched : after);
    await finishInterrupted({ disk, paths });
    if (holds(OLD)) assert.equal(await disk.exists("/d/before-disaster-T"), false);
  }
  assert.ok(halfDone >= 3, `${halfDone} states`);
}

/** Only `member` has been renamed. */
async function halfMoved(): Promise<SimulatedDisk> {
  for await (const disk of crashes(OLD, (place) =>
    moveMemberAside(place, MOVE, permitWithoutData(), undefined),
  )) {
    if (!(await disk.exists("/d/member"))) return disk;
  }
  return assert.fail("the member was never moved");
}

test("moveMemberAside: power loss at any step, and again at the next start → all is moved or nothing", async () => {
  await assertAtomic(OLD, MOVE, MOVED);
});

test("moveMemberAside: the label is taken → member and WAL get the same new one", async () => {
  const disk = await diskWith({ ...OLD, "/w/1.wal.quarantine-T": "earlier" });
  assert.equal(
    await moveMemberAside({ disk, paths }, MOVE, permitWithoutData(), undefined),
    "/d/member.quarantine-T+",
  );
  const names = ["0.wal.quarantine-T+", "1.wal.quarantine-T", "1.wal.quarantine-T+"];
  assert.deepEqual(await disk.list("/w"), names);
});

for (const [wal, prefix] of [
  ["beside", "/w."],
  ["inside", "/w/"],
] as const) {
  const [made, kept] = [`${prefix}disaster`, `${prefix}before-disaster-T`];
  const recovered: Files = {
    "/d/member/format": "new member",
    "/w/0.wal": "new 0",
    ...renamed(OLD, [
      ["/d", "/d/before-disaster-T"],
      ["/w", kept],
    ]),
  };

  test(`moveMemberAside: a recovery with the new WAL ${wal} the old, and power loss at any step → the old member or the new`, async () => {
    const draft = { "/d/disaster.draft/member/format": "new member", [`${made}/0.wal`]: "new 0" };
    await assertAtomic({ ...OLD, ...draft }, { kind: "recovery", label: "T", wal }, recovered);
  });

  test(`finishInterrupted: 0.5.0 stopped at any step of a recovery with the new WAL ${wal} the old → finished where the directories are now`, async () => {
    const log = { place: "/was/w", made: `/was${made}`, kept: `/was${kept}` };
    const plan = JSON.stringify({ keptDirectory: "/was/d/before-disaster-T", log });
    const ready = {
      ...OLD,
      "/d/disaster.ready/plan.json": plan,
      "/d/disaster.ready/member/format": "new member",
      [`${made}/0.wal`]: "new 0",
    };
    const walSteps: Record<typeof wal, Step[]> = {
      beside: [
        ["/w", kept],
        [made, "/w"],
      ],
      inside: [
        ["/w/0.wal", `${kept}.partial/0.wal`],
        ["/w/1.wal", `${kept}.partial/1.wal`],
        [`${kept}.partial`, kept],
        [`${made}/0.wal`, "/w/0.wal"],
      ],
    };
    const steps: Step[] = [
      ["/d/rejoin.json", "/d/before-disaster-T/rejoin.json"],
      ...walSteps[wal],
      ["/d/member", "/d/before-disaster-T/member"],
      ["/d/disaster.ready/member", "/d/member"],
    ];
    const lock = { "/w/lock/holder": "the next start" };
    for (let done = 0; done <= steps.length; done += 1) {
      const left = renamed(ready, steps.slice(0, done));
      await assertFinishes({ ...left, ...lock }, { ...recovered, ...lock });
    }
    const withoutWal = { disk: await diskWith(ready), paths: pathsOf("/d") };
    await assert.rejects(finishInterrupted(withoutWal), /--wal-dir .* It was \/was\/w/);
  });
}

test("finishInterrupted: the agent of 0.5.0 stopped at any step of a move → finished if it had begun", async () => {
  for (let done = 0; done <= MOVE_STEPS.length; done += 1) {
    const left = { ...renamed(OLD, MOVE_STEPS.slice(0, done)), "/d/agent.moving": ".quarantine-T" };
    await assertFinishes(left, done === 0 ? OLD : MOVED);
  }
});

test("finishInterrupted: 0.5.0 stopped at any step of a conversion → finished if it had begun", async () => {
  const directories = { member: "/d/member", snap: "/d/member/snap", wal: "/w" };
  const list = [
    { area: "snap", from: "db", to: "db.before-import-T" },
    { area: "wal", from: "0.wal", to: "0.wal.before-import-T" },
    { area: "wal", from: "0.wal.converting", to: "0.wal" },
    { area: "member", from: "format.converting", to: "format" },
  ] as const;
  const steps = list.map(
    ({ area, from, to }): Step => [`${directories[area]}/${from}`, `${directories[area]}/${to}`],
  );
  const staged = Object.fromEntries(steps.map(([from]) => [from, from]));
  const note = { "/d/conversion.json": sealed(JSON.stringify(list)).toString() };
  for (let done = 0; done <= steps.length; done += 1) {
    const left = { ...renamed(staged, steps.slice(0, done)), ...note };
    await assertFinishes(left, done === 0 ? staged : renamed(staged, steps));
  }
});

test("finishInterrupted: a copy of the directories → finishes the copy and leaves the original", async () => {
  const left = await filesOf(await halfMoved());
  const copy: Step[] = [["", "/copy"]];
  const disk = await diskWith({ ...left, ...renamed(left, copy) });
  assert.equal(await finishInterrupted({ disk, paths: pathsOf("/copy/d", "/copy/w") }), "move");
  assert.deepEqual(await filesOf(disk), { ...left, ...renamed(MOVED, copy) });
});

test("finishInterrupted: a wrong --wal-dir, new data or a damaged journal → refuses and changes nothing", async () => {
  const left = await filesOf(await halfMoved());
  for (const [added, wal, reason] of [
    [{}, undefined, /0.wal is missing .* It was \/w/],
    [{ "/d/member/format": "newer" }, "/w", /was created since/],
    [{ "/d/conversion.json": "?" }, "/w", /is damaged/],
  ] as const) {
    const disk = await diskWith({ ...left, ...added });
    await assert.rejects(finishInterrupted({ disk, paths: pathsOf("/d", wal) }), reason);
    assert.deepEqual(await filesOf(disk), { ...left, ...added });
  }
});

test("finishInterrupted: the WAL's disk was replaced during a move → finishes without it", async () => {
  const disk = await halfMoved();
  await disk.remove("/w");
  assert.equal(await finishInterrupted({ disk, paths }), "move");
  assert.deepEqual(await disk.list("/d"), ["member.quarantine-T", "rejoin.json.quarantine-T"]);
});

test("finishInterrupted: the start has created a --wal-dir inside member again → the recovered member replaces it", async () => {
  const files = { "/d/member/format": "old", "/d/disaster.draft/member/format": "new" };
  const move = { kind: "recovery", label: "T", wal: undefined } as const;
  const found: string[] = [];
  for await (const disk of crashes(files, (place) =>
    moveMemberAside(place, move, permitWithoutData(), undefined),
  )) {
    if (await disk.exists("/d/member")) continue;
    await disk.makeDirectory("/d/member/wal/lock");
    await finishInterrupted({ disk, paths: pathsOf("/d") });
    found.push((await disk.readFile("/d/member/format")).toString());
  }
  assert.deepEqual(found, ["new"]);
});
