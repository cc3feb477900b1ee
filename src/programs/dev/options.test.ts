import assert from "node:assert/strict";
import { test } from "node:test";
import { type DevOptions, readDevOptions } from "./options.ts";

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

test("readDevOptions: --sites takes a latency, which is 40 ms by default and needs --sites", async () => {
  const sitesOf = async (...parts: string[]) => ((await read(...parts)) as DevOptions).sites;
  assert.deepEqual(await sitesOf("--sites", "3"), { count: 3, latencyMs: 40 });
  assert.deepEqual(await sitesOf("--sites=2", "--latency=0.15s"), { count: 2, latencyMs: 150 });
  assert.match((await outputOf("--latency", "40ms"))[1], /--latency needs --sites/);
  for (const latency of ["40", "-1ms", "3s"]) {
    assert.equal((await outputOf("--sites=3", `--latency=${latency}`))[0], 2, latency);
  }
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

test("dev: --kill-leader-every also takes a duration", async () => {
  assert.partialDeepStrictEqual(await read("--kill-leader-every=2m"), {
    killLeaderEveryMs: 120_000,
  });
});
