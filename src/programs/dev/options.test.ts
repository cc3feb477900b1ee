import assert from "node:assert/strict";
import { test } from "node:test";
import { readDevOptions } from "./options.ts";

function read(...parts: string[]) {
  return readDevOptions(parts, { stdout: assert.fail, stderr: assert.fail });
}

/** The exit code and output of a command line that only prints help or an error. */
async function outputOf(...parts: string[]): Promise<[unknown, string]> {
  let text = "";
  const print = (more: string): void => void (text += more);
  const exitCode = await readDevOptions(parts, { stdout: print, stderr: print });
  return [exitCode, text];
}

test("readDevOptions: omitted options are undefined, and given ones are parsed", async () => {
  assert.deepEqual(await read(), {
    members: undefined,
    dataDirectory: undefined,
    basePort: undefined,
    killLeaderEveryMs: 0,
    memberFlags: [],
  });
  const parts = ["--members", "5", "--data-dir=d", "--base-port", "20000"];
  assert.deepEqual(
    await read(...parts, "--kill-leader-every", "2.5", "--", "--log-level", "debug"),
    {
      members: 5,
      dataDirectory: "d",
      basePort: 20_000,
      killLeaderEveryMs: 2500,
      memberFlags: ["--log-level", "debug"],
    },
  );
});

test("readDevOptions: --help exits 0 with examples, and an invalid option exits 2 with an error", async () => {
  const [code, help] = await outputOf("--help");
  assert.equal(code, 0);
  assert.match(help, /holdfast dev --members 5 --data-dir/);
  const mistakes = [["--members", "10"], ["--members", "x"], ["--bogus"], ["--base-port", "65530"]];
  for (const parts of [...mistakes, ["--kill-leader-every", "0"]]) {
    const [mistaken, text] = await outputOf(...parts);
    assert.equal(mistaken, 2, parts.join(" "));
    assert.match(text, /^Error: /);
  }
});
