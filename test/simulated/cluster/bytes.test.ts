/**
 * Corrupts the bytes of a member's log and small files, one at a time. The other members must keep
 * working, and the victim must return no wrong data and recover without an operator. The store file
 * is covered by test/process/robustness/bytes-store.test.ts.
 *
 * LONG_SUITE=1 tests every byte, or every BYTES_STRIDE-th; SEED selects the bit in each.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { Prng } from "#base";
import { feed } from "../../support/harness/feed.ts";
import { IS_LONG, SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import {
  type ByteOf,
  filesOf,
  kindOf,
  type Outcome,
  placeOf,
  type PlaceName,
  type When,
} from "./bytes-flips.ts";

const SEED = Number(process.env["SEED"] ?? 1);
const STRIDE = Number(process.env["BYTES_STRIDE"] ?? 1);
const FLIPS_PER_PROCESS = 5_000;
const CHILD = join(import.meta.dirname, "bytes-process.ts");

interface RunOptions {
  readonly place: PlaceName;
  readonly isWanted?: RegExp;
  readonly when?: When;
}

/** How many bytes of a file to sample: more for the log, whose content is more varied. */
function sampledOf(path: string): number {
  return (path.endsWith(".wal") ? 4 : 2) * (IS_LONG ? 10 : 1);
}

/** The bytes to flip. A sample is enough for a running member, which reads files the same way. */
function chosen(path: string, length: number, when: When, prng: Prng): ByteOf[] {
  const isAll = IS_LONG && when === "down";
  const count = isAll ? Math.ceil(length / STRIDE) : length === 0 ? 0 : sampledOf(path);
  return Array.from({ length: count }, (_, turn) => {
    const offset = isAll ? turn * STRIDE : prng.below(length);
    return { path, offset, bit: (offset * 5 + SEED) % 8 };
  });
}

type Counts = Record<Outcome, number>;

async function run(
  t: { diagnostic(text: string): void },
  { place, isWanted = /^/, when = "down" }: RunOptions,
) {
  const prng = new Prng(SEED);
  const bytes: ByteOf[] = [];
  for (const { path, length } of await filesOf(await placeOf(place))) {
    if (isWanted.test(kindOf(path))) bytes.push(...chosen(path, length, when, prng));
  }
  const counts = new Map<string, Counts>();
  const beganMs = performance.now();
  for (let lo = 0; lo < bytes.length; lo += FLIPS_PER_PROCESS) {
    const part = bytes.slice(lo, lo + FLIPS_PER_PROCESS);
    const lines = part.map(({ path, offset, bit }) => `${path}:${offset}:${bit}`);
    const outcomes = await feed({ program: CHILD, args: [place, when] }, lines);
    for (const [at, line] of lines.entries()) {
      const outcome = outcomes.get(line) ?? "never begun";
      assert.match(outcome, /^(unused|healed|replaced)$/, line);
      const kind = kindOf((part[at] as ByteOf).path);
      const ofKind = counts.get(kind) ?? { unused: 0, healed: 0, replaced: 0 };
      counts.set(kind, ofKind);
      ofKind[outcome as Outcome] += 1;
    }
  }
  for (const [kind, ofKind] of counts) t.diagnostic(`${kind}: ${JSON.stringify(ofKind)}`);
  const seconds = Math.round((performance.now() - beganMs) / 1_000);
  t.diagnostic(`${bytes.length} bytes, ${seconds} s`);
}

test(`bit flip: in the log or a small file of a stopped member, seed ${SEED} → no wrong reads, the cluster stays available, and the member recovers by itself`, async (t) => {
  await run(t, { place: "atRest" });
});

test(`bit flip: in the log or a small file of a running member that is then killed, seed ${SEED} → no wrong reads, and the member recovers`, {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  // Skip preallocated segments: they are removed when the log is opened.
  await run(t, { place: "atRest", when: "running", isWanted: /(?<!\.tmp)$/ });
});

test(`bit flip: in the rejoin, epoch or format file of a rejoining member, seed ${SEED} → it still rejoins`, async (t) => {
  await run(t, { place: "onItsWay", isWanted: /^(rejoin|member\/(epoch|format))/ });
});
