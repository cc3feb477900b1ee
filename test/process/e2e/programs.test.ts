/**
 * The main job of each program, once, with real processes. `npm test` runs this
 * file, so it needs neither root nor any other program. test/process/console/ starts the console.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { IS_LINUX } from "#host";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  Background,
  holdfastCommand,
  poll,
  run,
  start,
  type StartOptions,
  temporaryDirectory,
} from "../../support/harness/process.ts";

const WAIT_MS_MAX = 120_000;
const { program, args } = holdfastCommand();

/** Returns the output of a command, which is repeated while the cluster is not ready for it. */
async function eventually(...words: string[]): Promise<string> {
  let last = { code: null as number | null, stdout: "", stderr: "" };
  const succeeds = async () => (last = await run(program, [...args, ...words])).code === 0;
  await poll(words.join(" "), succeeds, WAIT_MS_MAX).catch((error: unknown) =>
    assert.fail(`${String(error)}\n${last.stdout}${last.stderr}`),
  );
  return last.stdout;
}

/** Returns the output of a command that must succeed at once. */
async function holdfast(...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(program, [...args, ...words]);
  assert.equal(code, 0, `holdfast ${words.join(" ")}\n${stdout}${stderr}`);
  return stdout;
}

function inBackground(t: TestContext, ...words: string[]): Background {
  const child = new Background(program, [...args, ...words]);
  t.after(() => child.end("SIGTERM"));
  return child;
}

/** Starts a single member, and returns the flag that names it. */
async function member(t: TestContext, options: StartOptions = {}): Promise<string> {
  const server = await start("holdfast", options);
  t.after(() => server.dispose());
  return `--endpoints=${server.url}`;
}

test("server, ctl, health and disaster: writes survive the leader's kill, and then the loss of a majority", async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 3 });
  t.after(() => cluster.dispose());
  const leader = await cluster.leader();
  await eventually("ctl", `--endpoints=${leader.address}`, "put", "a", "1");
  await leader.kill();
  const others = cluster.running;
  await eventually(
    "ctl",
    `--endpoints=${others.map(({ address }) => address).join()}`,
    "put",
    "b",
    "2",
  );
  await leader.start(WAIT_MS_MAX);
  const old = `--endpoints=${leader.address}`;
  assert.equal(await eventually("ctl", old, "get", "a", "c"), "a\n1\nb\n2\n");
  assert.match(await eventually("health", old), /^cluster is healthy$/m);

  for (const each of others) await each.kill();
  const recover = ["disaster", "recover", leader.dataDirectory, "--yes"];
  await assert.rejects(holdfast(...recover), /in use by process \d+: stop it first/);
  await leader.kill();
  await holdfast(...recover);
  await leader.start(WAIT_MS_MAX);
  assert.equal(await eventually("ctl", old, "get", "a", "c"), "a\n1\nb\n2\n");
});

test("utl: a saved snapshot is restored → a new member serves its keys", async (t) => {
  const directory = temporaryDirectory("restore");
  const [snapshot, dataDirectory] = [join(directory, "snapshot.db"), join(directory, "data")];
  const first = await member(t);
  await holdfast("ctl", first, "put", "k", "saved");
  await holdfast("ctl", first, "snapshot", "save", snapshot);
  await holdfast("utl", "snapshot", "restore", snapshot, `--data-dir=${dataDirectory}`);
  assert.equal(await holdfast("ctl", await member(t, { dataDirectory }), "get", "k"), "k\nsaved\n");
});

test("agent and pki: a host creates a cluster from a new secret → it serves only clients that have the secret", async (t) => {
  const directory = temporaryDirectory("agent");
  const secret = join(directory, "cluster.secret");
  await holdfast("pki", "init", secret);
  const [client, peer] = [
    `https://127.0.0.1:${await freePort()}`,
    `https://127.0.0.1:${await freePort()}`,
  ];
  inBackground(
    t,
    ...["agent", "--bootstrap-expect=1", `--join=${peer}`, `--cluster-secret-file=${secret}`],
    ...["--name=h1", "--host-id=h1", `--data-dir=${join(directory, "data")}`],
    ...[`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`],
    ...[`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`],
    `--listen-metrics-urls=http://127.0.0.1:${await freePort()}`,
  );
  const put = ["ctl", `--endpoints=${client}`, "put", "k", "v"];
  assert.equal(await eventually(...put, `--cluster-secret-file=${secret}`), "OK\n");
  const stranger = await run(program, [...args, ...put, "--insecure-skip-tls-verify"]);
  assert.notEqual(stranger.code, 0);
  assert.match(stranger.stderr, /certificate/);
});

test("dev: starts a cluster that takes a write, and exits with 0 on SIGTERM", async (t) => {
  let port = await freePort();
  for (let next = await freePort(); next !== port + 1; next = await freePort()) port = next;
  const dev = inBackground(t, "dev", "--members=1", `--base-port=${port}`);
  await dev.until((text) => /^ready; /m.test(text), WAIT_MS_MAX);
  const endpoints = `--endpoints=${/ETCDCTL_ENDPOINTS=(\S+)/.exec(dev.stdout)?.[1]}`;
  assert.equal(await eventually("ctl", endpoints, "put", "k", "v"), "OK\n");
  assert.equal(await dev.end("SIGTERM"), 0);
});

test("guard: runs a command with a key's value, and restarts it when the value changes", async (t) => {
  const endpoints = await member(t);
  await holdfast("ctl", endpoints, "put", "/role", "one");
  const command = ["sh", "-c", 'echo "runs as $HOLDFAST_GUARD_VALUE"; exec sleep 600'];
  const guard = inBackground(t, "guard", "run", endpoints, "--key=/role", "--", ...command);
  await guard.until((text) => text.includes("runs as one\n"), WAIT_MS_MAX);
  await holdfast("ctl", endpoints, "put", "/role", "two");
  await guard.until((text) => text.includes("runs as two\n"), WAIT_MS_MAX);
});

test("subnet: a network is configured and a subnet reserved → the list shows it", async (t) => {
  const endpoints = (await member(t)).replace("--", "--etcd-");
  await holdfast("subnet", "init", endpoints, "--network=10.1.0.0/16");
  await holdfast("subnet", "reserve", endpoints, "10.1.7.0/24", "192.168.0.7");
  assert.match(await holdfast("subnet", "list", endpoints), /10\.1\.7\.0\/24 +192\.168\.0\.7/);
});

test("ctl: an argument that is not UTF-8 → refused, instead of naming another key", async (t) => {
  if (!IS_LINUX) return t.skip("only Linux shows the bytes of an argument");
  const endpoints = await member(t);
  const put = (octal: string) =>
    run("sh", [
      "-c",
      `"$@" "$(printf '${octal}')" v`,
      "sh",
      program,
      ...args,
      "ctl",
      endpoints,
      "put",
    ]);
  const refused = await put("\\377");
  assert.match(refused.stderr, /an argument is not valid UTF-8/);
  assert.notEqual(refused.code, 0);
  assert.equal(await holdfast("ctl", endpoints, "get", "\ufffd"), "");
  assert.equal((await put("\\357\\277\\275")).code, 0, "U+FFFD itself is a valid key");
});
