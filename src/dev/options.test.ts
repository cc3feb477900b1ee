import assert from "node:assert/strict";
import { test } from "node:test";
import { readDevOptions } from "./options.ts";

function read(...parts: string[]) {
  return readDevOptions(parts, { stdout: assert.fail, stderr: assert.fail });
}

/** Exit code and text of a command line that runs nothing. */
async function told(...parts: string[]): Promise<[unknown, string]> {
  let text = "";
  const print = (more: string): void => void (text += more);
  const exitCode = await readDevOptions(parts, { stdout: print, stderr: print });
  return [exitCode, text];
}

test("dev options: none → undefined, so that a kept directory can say; all of them", async () => {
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

test("dev options: --help → 0 and examples; a mistake → 2 and what is wanted", async () => {
  const [code, help] = await told("--help");
  assert.equal(code, 0);
  assert.match(help, /holdfast dev --members 5 --data-dir/);
  const mistakes = [["--members", "10"], ["--members", "x"], ["--bogus"], ["--base-port", "65530"]];
  for (const parts of [...mistakes, ["--kill-leader-every", "0"]]) {
    const [mistaken, text] = await told(...parts);
    assert.equal(mistaken, 2, parts.join(" "));
    assert.match(text, /^Error: /);
  }
});
