import assert from "node:assert/strict";
import { test } from "node:test";
import { readCommandLine } from "./command-line.ts";
import { resolveConfig } from "./server-config.ts";

const auditOf = (...args: string[]) => resolveConfig(readCommandLine(args).settings).config.audit;

test("--audit-log: off by default, bounded when on, and - is stdout", () => {
  assert.equal(auditOf(), undefined);
  const { path, rotation } = auditOf("--audit-log=/logs/audit.log") ?? assert.fail();
  assert.deepEqual(
    [path, rotation.sizeBytesMax, rotation.backupsMax],
    ["/logs/audit.log", 100 * 2 ** 20, 10],
  );
  const unrotated = auditOf("--audit-log=-", "--audit-log-maxsize=0") ?? assert.fail();
  assert.deepEqual([unrotated.path, unrotated.rotation.sizeBytesMax], [undefined, Infinity]);
});

test("--audit-log: the output of the server's own log → refused", () => {
  for (const [audit, log] of [
    ["-", "stdout"],
    ["./a.log", "a.log"],
    ["stderr", "default"],
    ["/dev/stderr", "default"],
  ]) {
    assert.throws(() => auditOf(`--audit-log=${audit}`, `--log-outputs=${log}`), /would mix/);
  }
});

test("--audit-log: a forgotten path → refused; rotation flags without it → a warning", () => {
  assert.throws(() => auditOf("--audit-log", "--audit-log-compress"), /its value is missing/);
  const { warnings } = resolveConfig(readCommandLine(["--audit-log-maxsize=5"]).settings);
  assert.deepEqual(warnings, ["--audit-log-maxsize has no effect without --audit-log"]);
});
