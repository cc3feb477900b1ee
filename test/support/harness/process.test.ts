import assert from "node:assert/strict";
import { test } from "node:test";
import { run } from "./process.ts";

test("run: the test runner has set FORCE_COLOR, as in a terminal → the program prints no colors", async (t) => {
  t.mock.property(process, "env", { ...process.env, NO_COLOR: undefined, FORCE_COLOR: "1" });
  assert.equal((await run(process.execPath, ["--print", "60"])).stdout, "60\n");
});
