import assert from "node:assert/strict";
import { test } from "node:test";
import { FAULTS } from "../faults.ts";
import { CHOICES, chooseRows, nameOf, pairsOf, rowNamed, ROWS } from "./rows.ts";

test("chooseRows: any seed → every pair, in about as few rows as there can be", () => {
  for (const seed of [1, 2, 3]) {
    const rows = chooseRows(seed, []);
    assert.deepEqual(new Set(rows.flatMap(pairsOf)), new Set(ROWS.flatMap(pairsOf)));
    assert.ok(
      rows.length <= CHOICES.fault.length * CHOICES.library.length + 2,
      `${rows.length} rows`,
    );
  }
});

test("chooseRows: the seed alone decides", () => {
  assert.deepEqual(chooseRows(7, []), chooseRows(7, []));
  assert.notDeepEqual(chooseRows(7, []), chooseRows(8, []));
});

test("chooseRows: after another seed's rows → only the rest", () => {
  const done = chooseRows(1, []).slice(0, 50);
  const rest = chooseRows(2, done);
  assert.ok(rest.length < done.length);
  assert.deepEqual(new Set([...done, ...rest].flatMap(pairsOf)), new Set(ROWS.flatMap(pairsOf)));
  assert.deepEqual(chooseRows(3, [...done, ...rest]), []);
});

test("CHOICES: no value occurs twice, and every fault exists", () => {
  const values = Object.values(CHOICES).flat();
  assert.equal(new Set(values).size, values.length);
  for (const fault of CHOICES.fault) assert.ok(fault in FAULTS, fault);
});

test("rowNamed: a possible row → ten pairs; any other → undefined", () => {
  const name = "cut:follower:one:go:password";
  assert.equal(nameOf(rowNamed(name)!), name);
  assert.equal(new Set(pairsOf(rowNamed(name)!)).size, 10);
  for (const other of [
    "cut:follower",
    "link:leader:one:go:none",
    "cut:leader:one:kubernetes:password",
  ]) {
    assert.equal(rowNamed(other), undefined, other);
  }
});
