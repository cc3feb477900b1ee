import assert from "node:assert/strict";
import { test } from "node:test";
import { isValue } from "./command-line.ts";
import { FLAGS } from "./flag-table.ts";

test("flag table: names are unique, defaults are valid, and help is a sentence", () => {
  assert.equal(new Set(FLAGS.map((flag) => flag.name)).size, FLAGS.length);
  for (const flag of FLAGS) {
    assert.ok(isValue(flag, flag.default), flag.name);
    assert.ok(isValue(flag, flag.atLeast ?? flag.default), flag.name);
    assert.ok(flag.choices?.includes(flag.default) ?? true, flag.name);
    assert.match(flag.help, /^\S+ \S+ .*\.$/, flag.name);
  }
});

test("flag table: a flag that looks like a path is declared as one", () => {
  const undeclared = FLAGS.filter(
    ({ name, help, path, ignored, unsupported }) =>
      (/-(file|dir|path)$/.test(name) || /^(Path|Directory|File)\b/.test(help)) &&
      (path ?? ignored ?? unsupported) === undefined,
  );
  // These are read once, and only by a host without data.
  assert.deepEqual(
    undeclared.map(({ name }) => name),
    ["discovery-cert", "discovery-key", "discovery-cacert", "initial-restore-identity"],
  );
});
