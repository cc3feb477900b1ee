/** `holdfast ctl` as a process: stdio, signals, interactive modes and the child of `lock`. */
import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { ctl, CtlRun } from "../../support/harness/ctl.ts";
import {
  Background,
  holdfastCommand,
  ROOT,
  run,
  type Server,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";

describe("CT ctl", { concurrency: false }, () => {
  let server: Server;
  before(async () => {
    server = await start("holdfast");
  });
  after(async () => {
    await server?.dispose();
  });

  function command(...words: string[]): { program: string; args: string[] } {
    const { program, args } = holdfastCommand();
    return { program, args: [...args, "ctl", "--endpoints", server.address, ...words] };
  }

  test("CT-02 CT-01 as a process: values of any bytes through stdin and stdout → unchanged", async () => {
    const put = command("put", "file");
    const written = await run(put.program, put.args, { input: "two\nlines, é\n" });
    assert.deepEqual(written, { code: 0, stdout: "OK\n", stderr: "" });
    const get = command("get", "file", "--print-value-only");
    assert.equal((await run(get.program, get.args)).stdout, "two\nlines, é\n\n");
  });

  // Regression: `get / --prefix > backup` on a full disk left a partial file without an error.
  test("CT-02 as a process: the output cannot be written → an error message and exit code 6", async () => {
    const { program, args } = command("version");
    const shell = ["-c", 'exec "$@" > /dev/full', "sh", program, ...args];
    const stderr = "Error: ENOSPC: no space left on device, write\n";
    assert.deepEqual(await run("sh", shell), { code: 6, stdout: "", stderr });
  });

  test("CT-05 watch as a process: runs a program for each event, and exits with 130 on SIGINT", async () => {
    const { program, args } = command(
      "watch",
      "w",
      "--",
      "sh",
      "-c",
      'echo "got $ETCD_WATCH_VALUE"',
    );
    const watch = new Background(program, args);
    let count = 0;
    await watch.until(() => {
      // The watch prints nothing once it is established, so keep putting.
      count += 1;
      if (count % 10 === 1) void ctl(["--endpoints", server.address, "put", "w", "v"]);
      return watch.stdout.includes('got "v"');
    });
    assert.equal(await watch.end("SIGINT"), 130);
  });

  test("bin/holdfast: run through a symlink named etcdctl → acts as etcdctl", async () => {
    const link = join(temporaryDirectory("link"), "etcdctl");
    symlinkSync(join(ROOT, "bin", "holdfast"), link);
    const { stdout, stderr } = await run(link, ["version"]);
    assert.equal(stdout, "etcdctl version: 3.7.1\nAPI version: 3.7\n", stderr);
  });

  test("CT-04 txn -i: prompts for compares, success and failure requests in turn", async () => {
    const input = 'create("t") = "0"\n\nput t 1\n\nget t\n\n';
    const first = await ctl(["--endpoints", server.address, "txn", "-i"], { input });
    assert.equal(
      first.stdout,
      "compares:\nsuccess requests (get, put, del):\nfailure requests (get, put, del):\n" +
        "SUCCESS\n\nOK\n",
    );
    const again = await ctl(["--endpoints", server.address, "txn"], { input });
    assert.equal(again.stdout, "FAILURE\n\nt\n1\n");
  });

  test("CT-05 watch -i: each watch prints a progress notification once, and its events", async () => {
    const lines = Promise.withResolvers<void>();
    const watch = new CtlRun(["--endpoints", server.address, "watch", "-i"], {
      input: "watch a\nwatch 'c\nwatch b\nprogress\n",
      endsAfter: lines.promise,
    });
    await watch.until((text) => (text.match(/progress notify: \d+\n/g) ?? []).length === 2);
    await ctl(["--endpoints", server.address, "put", "b", "2"]);
    await watch.until((text) => text.endsWith("PUT\nb\n2\n"));
    lines.resolve();
    const { code, stderr } = await watch.ended;
    assert.equal(code, 3);
    assert.match(
      stderr,
      /^Invalid command watch 'c .*\nError: error reading watch request line: EOF\n$/,
    );
  });

  test("CT-27 lock: the server is unreachable for longer than the TTL → the child program gets SIGTERM", async () => {
    // The shell reports on stderr that its child got the signal too.
    const told =
      'exec 2>&-; trap "echo told; exit 0" TERM; echo holding; while :; do sleep 0.05; done';
    const other = await start("holdfast");
    try {
      const lock = new CtlRun(
        ["--endpoints", other.address, "--command-timeout=1s"].concat([
          "lock",
          "job",
          "--ttl=2",
          "--",
          "sh",
          "-c",
          told,
        ]),
      );
      await lock.until((text) => text.includes("holding"));
      other.signal("SIGSTOP");
      const { code, stdout, stderr } = await lock.ended;
      assert.equal(stdout, "holding\ntold\n");
      assert.deepEqual([code, stderr], [1, "Error: session expired\n"]);
    } finally {
      await other.dispose();
    }
  });

  test("CT-01 get --stream: prints the same as a plain get", async () => {
    const whole = await ctl(["--endpoints", server.address, "get", "", "--prefix", "-w", "json"]);
    const chunks = await ctl([
      "--endpoints",
      server.address,
      "get",
      "",
      "--prefix",
      "-w",
      "json",
      "--stream",
    ]);
    assert.deepEqual(chunks, whole);
  });
});
