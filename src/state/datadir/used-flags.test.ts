import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedDisk } from "#fakes";
import { pathsOf } from "./layout.ts";
import { readUsedFlags, writeUsedFlags } from "./used-flags.ts";

test("writeUsedFlags: the flags are read back, and a start without any leaves no file", async () => {
  const place = { disk: new SimulatedDisk(), paths: pathsOf("/d") };
  await place.disk.makeDirectory("/d");
  await writeUsedFlags(place, ["--a", "--b=1"]);
  assert.deepEqual(await readUsedFlags(place), ["--a", "--b=1"]);
  await writeUsedFlags(place, []);
  assert.deepEqual(await place.disk.list("/d"), []);
});
