import assert from "node:assert/strict";
import { test } from "node:test";
import { OPEN_END, Prng } from "#base";
import { ChangeRef } from "./events.ts";
import { MatchingChanges } from "./matching-changes.ts";
import { WatchGroup } from "./watch.ts";

test("MatchingChanges: each of many groups gets exactly its changes, in their order", () => {
  const prng = new Prng(1);
  const key = () => `k${prng.below(300)}`;
  const refs = Array.from({ length: 1_000 }, (_, at) => {
    const type = prng.chance(0.3) ? "delete" : "put";
    return new ChangeRef({ type, key: key(), record: Buffer.alloc(0), sub: at % 4 }, at >> 2);
  });
  const changes = new MatchingChanges(refs);
  for (let count = 0; count < 500; count += 1) {
    const lo = key();
    const end = ["", `${lo}5`, `${lo}z`, "k9", OPEN_END][prng.below(5)];
    const [dropsPuts, dropsDeletes] = [prng.chance(0.2), prng.chance(0.2)];
    const group = new WatchGroup({ key: lo, end, dropsPuts, dropsDeletes, hasPrevKv: false });
    const wanted = refs.filter(
      ({ change }) =>
        (end === "" ? change.key === lo : change.key >= lo && change.key < end) &&
        !(change.type === "put" ? dropsPuts : dropsDeletes),
    );
    assert.deepEqual(changes.of(group), wanted, `[${lo}, ${end})`);
  }
});
