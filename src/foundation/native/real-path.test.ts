import assert from "node:assert/strict";
import { closeSync, openSync, realpathSync } from "node:fs";
import { test } from "node:test";
import { withRealPaths } from "./real-path.ts";

const skip = process.platform !== "linux";

test("withRealPaths: a descriptor's path in a message → the real path", { skip }, (t) => {
  const directory = realpathSync(import.meta.dirname);
  const descriptor = openSync(directory, "r");
  t.after(() => closeSync(descriptor));
  const path = `/proc/self/fd/${descriptor}`;
  assert.equal(
    withRealPaths(`${path}/./a, ${path}/.b, ${path}/. is full`),
    `${directory}/a, ${directory}/.b, ${directory} is full`,
  );
});
