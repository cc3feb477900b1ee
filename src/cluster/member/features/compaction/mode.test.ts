import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "../../../../../test/support/fakes/memory-backend.ts";
import { inheritedMode } from "./mode.ts";
import { RevisionAges, spaceEvidenceIn } from "./revision-ages.ts";

const HOUR_MS = 3_600_000;

test("inheritedMode: each kind of flags and of evidence → never a switch by accident", () => {
  const hourly = { mode: "periodic", periodMs: HOUR_MS } as const;
  const rows = [
    [undefined, "unknown unknown off"],
    [{ retention: { mode: "space", periodMs: HOUR_MS }, namesMode: true }, "space unknown off"],
    [{ retention: hourly, namesMode: false }, "space space periodic"],
    [{ retention: hourly, namesMode: true }, "periodic periodic periodic"],
    [{ retention: { mode: "off" }, namesMode: true }, "off off off"],
  ] as const;
  for (const [request, expected] of rows) {
    const modes = (["current", "outdated", "none"] as const).map(
      (evidence) => inheritedMode(request, evidence).mode,
    );
    assert.equal(modes.join(" "), expected, JSON.stringify(request));
  }
});

test("spaceEvidenceIn: writes after the member last ran in space mode → outdated", () => {
  const rows = new MemoryBackend();
  assert.equal(spaceEvidenceIn(rows, 1), "none");
  const ages = new RevisionAges(HOUR_MS, rows, 0);
  ages.note(5, rows, 0);
  ages.close(17, rows, 1);
  assert.deepEqual(
    [17, 18, 7].map((revision) => spaceEvidenceIn(rows, revision)),
    ["current", "outdated", "outdated"],
  );
});

test("inheritedMode: the voters show their mode → that mode, with their retention", () => {
  const daily = { mode: "space", periodMs: 24 * HOUR_MS } as const;
  assert.deepEqual(inheritedMode(undefined, "outdated", daily), daily);
  const hourly = { mode: "periodic", periodMs: HOUR_MS } as const;
  assert.deepEqual(
    inheritedMode({ retention: hourly, namesMode: false }, "outdated", hourly),
    hourly,
  );
});
