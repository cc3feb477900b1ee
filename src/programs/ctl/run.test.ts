import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { type CliIo, Flags, parseFlags } from "#cli";
import { GLOBAL_FLAGS } from "./globals.ts";
import { COMMANDS, COMMANDS_V2 } from "./registry.ts";
import { runCtl } from "./run.ts";

interface Result {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

async function run(words: readonly string[], env: Record<string, string> = {}): Promise<Result> {
  const out: string[] = [];
  const err: string[] = [];
  const io: CliIo = {
    stdout: (data) => void out.push(Buffer.from(data).toString("utf8")),
    stderr: (text) => void err.push(text),
    env,
    isTerminal: false,
    columns: 80,
    rows: 24,
    readStdin: () => Promise.resolve(Buffer.alloc(0)),
    stdinLines: async function* () {},
    readLine: () => "",
    readPassword: () => Promise.resolve(""),
    onTyped: () => undefined,
    onInterrupt: () => () => undefined,
    start: () => assert.fail("nothing is to be started"),
  };
  const code = await runCtl(words, io);
  return { code, stdout: out.join(""), stderr: err.join("") };
}

test("ctl help: every command has a usage and examples that parse", async () => {
  for (const entry of [...COMMANDS, ...COMMANDS_V2]) {
    const command = await entry.load();
    assert.ok(command.examples.length > 0, `${entry.name} has no example`);
    for (const { line } of command.examples) {
      const words = line
        .replace(/^.*?etcdctl /, "")
        .replace(/[|<].*/, "")
        .split(" ");
      const flags = new Flags([...command.flags, ...GLOBAL_FLAGS]);
      parseFlags(
        words.filter((word) => word !== ""),
        flags,
      );
      assert.match(line, /etcdctl|holdfast/, `${entry.name}: ${line}`);
    }
  }
  for (const entry of COMMANDS) {
    const { code, stdout } = await run([...entry.name.split(" "), "--help"]);
    assert.equal(code, 0);
    assert.ok(stdout.startsWith(`${entry.name} - ${entry.summary}\n\nUsage:\n`), stdout);
  }
});

test("ctl help: lists all commands, a group, one command, and the global options", async () => {
  const root = await run([]);
  assert.equal(root.code, 0);
  for (const { name, summary } of COMMANDS) {
    const isListed = root.stdout.includes(name) && root.stdout.includes(summary);
    assert.ok(isListed, name);
  }
  assert.equal((await run(["--help"])).stdout, root.stdout);
  assert.match((await run(["lease"])).stdout, /lease timetolive {2}/);
  assert.deepEqual(await run(["help", "get"]), await run(["get", "--help"]));
  const options = (await run(["options"])).stdout;
  for (const { name } of GLOBAL_FLAGS) assert.ok(options.includes(`--${name}`), name);
});

test("runCtl: accepts unique command prefixes and aliases", async () => {
  assert.equal((await run(["ver"])).stdout, (await run(["version"])).stdout);
  assert.match((await run(["compact", "--help"])).stdout, /^compaction - /);
  assert.match((await run(["lease", "time", "--help"])).stdout, /^lease timetolive - /);
  assert.equal((await run(["e", "--help"])).code, 1);
});

test("runCtl: reports an unknown command, with exit code 1", async () => {
  assert.deepEqual(await run(["nothing"]), {
    code: 1,
    stdout: "",
    stderr: 'Error: unknown command "nothing" for "etcdctl"\nRun \'etcdctl --help\' for usage.\n',
  });
});

test("runCtl: explains that a v3 command is unavailable with ETCDCTL_API=2", async () => {
  const { code, stderr } = await run(["put", "a", "b"], { ETCDCTL_API: "2" });
  assert.equal(code, 1);
  assert.match(stderr, /not available with the v2 API \(ETCDCTL_API=2 or --compat\)/);
  assert.equal((await run(["get"], { ETCDCTL_API: "4" })).stderr, "unsupported API version 4\n");
});

test("runCtl: a flag that conflicts with its environment variable exits with code 1", async () => {
  const words = ["--endpoints", "127.0.0.1:1", "get", "a"];
  const { code, stderr } = await run(words, { ETCDCTL_ENDPOINTS: "127.0.0.1:2" });
  assert.equal(code, 1);
  const line = JSON.parse(stderr) as Record<string, string>;
  assert.equal(line["level"], "fatal");
  assert.equal(
    line["msg"],
    "conflicting environment variable is shadowed by corresponding command-line flag " +
      "(either unset environment variable or disable flag))",
  );
  assert.equal(line["environment-variable"], "ETCDCTL_ENDPOINTS");
});

test("runCtl: warns about an unknown ETCDCTL_ variable and continues", async () => {
  const { code, stderr } = await run(["get", "a", "-w", "xml"], { ETCDCTL_NONSENSE: "1" });
  assert.equal(code, 4);
  const [warning, error] = stderr.split("\n");
  assert.match(warning ?? "", /"level":"warn".*unrecognized.*"ETCDCTL_NONSENSE=1"/);
  assert.equal(error, "Error: unsupported output format");
});

test("member replace: rejects a name, and says where to find the ID", async () => {
  const { code, stderr } = await run(["member", "replace", "m4"]);
  assert.equal(code, 128);
  assert.match(stderr, /expecting ID in Hex; give the member's ID from `holdfast health`/);
});

test("ctl --debug: prints the settings as environment variables", async () => {
  const { stderr } = await run(["get", "a", "--debug", "--hex", "-w", "xml"]);
  assert.match(stderr, /^ETCDCTL_COMMAND_TIMEOUT=5s$/m);
  assert.match(stderr, /^ETCDCTL_ENDPOINTS=\[127.0.0.1:2379\]$/m);
  assert.match(stderr, /^ETCDCTL_HEX=true$/m);
});

test("runCtl: a certificate without a key, or a missing TLS file, exits with code 128", async () => {
  assert.deepEqual(await run(["get", "a", "--cert=x"]), {
    code: 128,
    stdout: "",
    stderr: "Error: KeyFile and CertFile must both be present[key: , cert: x]\n",
  });
  const { code, stderr } = await run(["get", "a", "--cacert=/no/such"]);
  assert.deepEqual([code, stderr], [128, "Error: open /no/such: no such file or directory\n"]);
});

test("runCtl: runs the commands that moved to etcdutl in 3.6, and points there for migrate (CT-31)", async () => {
  const { code, stdout, stderr } = await run(["snapshot", "restore", "a.db", "--data-dir", "x"]);
  assert.deepEqual([code, stdout], [1, ""]);
  assert.match(stderr, /^Deprecated: Use `etcdutl snapshot restore`.*a\.db: no such file/s);
  assert.match((await run(["migrate", "--data-dir=x"])).stderr, /holdfast utl migrate/);
});

// Regression: with no timeout for the transfer, it also waited forever for a connection.
test("snapshot save: fails at once if the server is down, and leaves no file (CT-20)", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-ctl-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const path = join(directory, "s.db");
  const { code, stderr } = await run(["--endpoints=127.0.0.1:1", "snapshot", "save", path]);
  assert.equal(code, 5);
  assert.match(stderr, /^Error: connection error: .*ECONNREFUSED/m);
  assert.deepEqual(readdirSync(directory), []);
});

// Regression: the error was "All promises were rejected".
test("repair log, top and rolling-restart: report each endpoint's error if all are down", async () => {
  for (const words of [
    ["repair", "log"],
    ["top", "--once"],
    ["rolling-restart", "--exec", "true"],
  ]) {
    const { code, stderr } = await run(["--endpoints=127.0.0.1:1,127.0.0.1:2", ...words]);
    assert.equal(code, 1);
    assert.match(stderr, /^Error: no endpoint responds: .*:1: ECONNREFUSED.*:2: ECONNREFUSED/m);
  }
});
