/** Runs probe.py with and without `bin/holdfast guard`, and checks that it behaves the same. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { after, before, describe, type TestContext, test } from "node:test";
import { connect } from "#client";
import { Background, ROOT, run, type Server, start } from "../../support/harness/process.ts";
import { WAIT_TIMEOUT_MS, QUICK_ELECTION } from "./support.ts";

const PROBE = ["/usr/bin/python3", join(import.meta.dirname, "probe.py")] as const;

describe("a guarded command behaves as if it had been started directly", { concurrency: 2 }, () => {
  let server: Server;
  let guard: string[];

  before(async () => {
    server = await start("holdfast", { flags: QUICK_ELECTION });
    using client = connect({ endpoints: [server.url], timeoutMs: WAIT_TIMEOUT_MS });
    await client.kv.put("k", "v");
    const flags = ["--endpoints", server.url, "--key", "k", "--max-stale", "5m"];
    guard = [join(ROOT, "bin", "holdfast"), "guard", "run", ...flags];
  });
  after(() => server?.dispose());

  /** Runs `command` from probe.py with and without the guard, and asserts equal output. */
  async function sameOutput(caller: string, ...command: string[]): Promise<string> {
    const outputOf = async (...words: string[]): Promise<string> => {
      const result = await run(PROBE[0], [PROBE[1], caller, ...words], {
        deadlineMs: WAIT_TIMEOUT_MS,
      });
      assert.equal(result.code, 0, result.stderr);
      return result.stdout;
    };
    const direct = await outputOf(...command);
    assert.equal(await outputOf(...guard, "--", ...command), direct);
    return direct;
  }

  test("the command inherits the caller's arguments, environment, file descriptors, limits and signal settings", async () => {
    const output = await sameOutput("unusual", ...PROBE, "describe");
    assert.match(output, /^Max open files +512 /m);
    assert.match(output, /\(300, True\)/);
  });

  test("every signal that the guard can forward arrives", async () => {
    const output = await sameOutput("send-signals", ...PROBE, "echo-signals");
    assert.match(output, /^10 10$.*^64 64$.*^status 0$/ms);
  });

  test("the caller sees the same exit code, or death by the same signal", async () => {
    for (const [script, status] of [
      ["exit 143", "143"],
      ["kill -SEGV $$", "-11"],
      ["kill -40 $$", "-40"],
    ] as const) {
      assert.equal(
        await sameOutput("wait-status", "sh", "-c", `ulimit -c 0; ${script}`),
        `${status}\n`,
      );
    }
  });

  test("LISTEN_PID names the command, so that socket activation works", async () => {
    const script = 'export LISTEN_PID=$$; exec "$@"';
    const command = ["sh", "-c", '[ "$LISTEN_PID" = $$ ]'];
    const result = await run("sh", ["-c", script, "sh", ...guard, "--", ...command], {
      deadlineMs: WAIT_TIMEOUT_MS,
    });
    assert.equal(result.code, 0, result.stderr);
  });

  test("children that the guard inherits from its caller outlive it", async () => {
    const script = 'exec > >(cat; echo "end of log"); exec "$@"';
    const result = await run("bash", ["-c", script, "bash", ...guard, "--", "echo", "line"], {
      deadlineMs: WAIT_TIMEOUT_MS,
    });
    assert.equal(result.stdout, "line\nend of log\n", result.stderr);
  });

  test("messages from a Node.js parent, such as pm2, reach the command", async (t) => {
    const [program = "", ...args] = guard;
    const command = ["sh", "-c", 'read -r message <&3; echo "$NODE_CHANNEL_FD $message"'];
    const child = spawn(program, [...args, "--", ...command], {
      stdio: ["ignore", "pipe", "ignore", "ipc"],
      timeout: WAIT_TIMEOUT_MS,
    });
    t.after(() => child.kill("SIGKILL"));
    child.send("hello");
    assert.equal(await text(child.stdout as Readable), '3 "hello"\n');
  });

  /** An interactive shell on a new terminal. `type` waits for the expected output to follow. */
  function openShell(t: TestContext) {
    const shell = new Background(
      PROBE[0],
      [PROBE[1], "terminal", "bash", "--norc", "--noediting", "-ib"],
      { PS1: "ready> ", HISTFILE: "" },
    );
    t.after(() => shell.end("SIGKILL"));
    return async (keys: string, expected: RegExp): Promise<void> => {
      const from = shell.stdout.length;
      shell.write(keys);
      await shell.until((output) => expected.test(output.slice(from)), WAIT_TIMEOUT_MS);
    };
  }

  for (const isGuarded of [false, true]) {
    const ask = (...flags: string[]): string =>
      [...(isGuarded ? [...guard, ...flags, "--"] : []), ...PROBE, "ask"].join(" ");
    const how = isGuarded ? "guarded" : "direct";

    test(`terminal (${how}): prompts, Ctrl-Z, bg, fg and Ctrl-C work in a shell`, async (t) => {
      const type = openShell(t);
      await type(`stty tostop; ${ask("--restart", "always")}\n`, /foreground True/);
      await type("one\n", /got <one>/);
      await type("\x1a", /Stopped.*ready> /s);
      await type("bg\n", /Stopped/);
      await type("fg\ntwo\n", /got <two>/);
      await type("\x03", /ready> /);
      await type("echo status $?\n", /status 130/);
    });

    test(`terminal (${how}): a script can read terminal input during and after the guarded command`, async (t) => {
      const type = openShell(t);
      await type(
        `sh -c '${ask()} | cat; echo back $?; read line; echo "then <$line>"'\n`,
        /foreground/,
      );
      await type("one\n", /got <one>/);
      await type("quit\n", /back 0/);
      await type("two\n", /then <two>/);
    });
  }
});
