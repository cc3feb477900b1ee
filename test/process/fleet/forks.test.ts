/** A fleet has two histories, and `holdfast disaster` on either side resolves that. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { globSync, renameSync } from "node:fs";
import { test, type TestContext } from "node:test";
import { connect } from "#client";
import { prove } from "../../support/fixtures/proof.ts";
import { Operator } from "../../support/harness/operator.ts";
import { poll, temporaryDirectory } from "../../support/harness/process.ts";
import { Shell } from "../../support/harness/shell.ts";
import { Fleet, type Host, withRole } from "./harness.ts";

const WAIT_MS = 120_000;

async function setUp(t: TestContext) {
  const fleet = await Fleet.create(t, 3, [
    "--bootstrap-expect=3",
    "--size=3",
    "--election-timeout=1500",
  ]);
  for (const host of fleet.hosts) host.start();
  await fleet.settled(3);
  const kvOf = (host: Host) => {
    const client = connect({ endpoints: [host.url], timeoutMs: 60_000 });
    t.after(() => client.close());
    return client.kv;
  };
  return {
    fleet,
    kvOf,
    /** The read is repeated until there is a leader. */
    put: (host: Host, key: string) =>
      kvOf(host)
        .get(key)
        .then(() => kvOf(host).put(key, "v")),
    keysOn: async (host: Host) =>
      (await kvOf(host).get("/", { prefix: true })).kvs.map(({ key }) => String(key)),
    disaster: (host: Host) =>
      new Shell(temporaryDirectory("shell"), {}).run(
        `printf 'yes\\nyes\\n' | holdfast disaster ${host.directory}`,
        WAIT_MS,
      ),
    aside: () =>
      fleet.hosts
        .filter((host) => globSync(`${host.directory}/member.quarantine-*`).length > 0)
        .map(({ name }) => name),
  };
}

test("fork: the lost hosts return with more writes, and are chosen while the recovered one takes writes → one command", async (t) => {
  const { fleet, kvOf, put, keysOn, disaster, aside } = await setUp(t);
  const [h1, h2, h3] = fleet.hosts;
  await put(h1, "/common");
  await h1.kill();
  await put(h2, "/majority");
  await keysOn(h3);
  await Promise.all([h2.kill(), h3.kill()]);
  await h1.start().server.says("recovered");
  await poll("the recovery", async () => (await disaster(h1)).code === 0, WAIT_MS);
  await put(h1, "/recovered");
  const kv = kvOf(h1);
  const writer = setInterval(
    () => void Promise.allSettled([kv.put("busy", "v", { timeoutMs: 1_000 })]),
    50,
  );
  t.after(() => clearInterval(writer));

  for (const host of [h2, h3]) host.start();
  await prove(new Operator([{ address: h1.url }]), "history-fork", {
    says: /h2, h3 \(revision 3\) with 1 write that the other side lacks/,
    async remedy() {
      assert.deepEqual(aside(), []);
      assert.equal((await h2.page("/readyz")).status, 503, "a replaced cluster does not serve");
      const { code, stdout, stderr } = await disaster(h2);
      assert.equal(code, 0, stderr);
      assert.match(
        stdout,
        /h1, a leader that serves clients, is at revision 1\d{9}, with \d+ writes/,
      );
      assert.match(stdout, /took more writes before it stopped/);
      assert.match(stdout, /revision +2\d{9} /);
    },
  });
  await fleet.settled(3);
  assert.deepEqual(await keysOn(h1), ["/common", "/majority"]);
  assert.deepEqual(aside(), ["h1", "h3"]);
});

/** Leaves the first host down. Each side has one write that the other lacks. */
async function rollBackMajority(t: TestContext, end: "kill" | "stop") {
  const scene = await setUp(t);
  const { fleet, put, keysOn } = scene;
  const [intact, ...others] = fleet.hosts;
  await put(intact, "/common");
  // Images of different moments would show the rollback to each other.
  await Promise.all(others.map((host) => host.kill()));
  for (const host of others) {
    execFileSync("cp", ["-a", "--sparse=always", host.directory, `${host.directory}.image`]);
  }
  await Promise.all(others.map((host) => keysOn(host.start())));
  await put(intact, "/intact voter");
  if (end === "kill") await intact.kill();
  await Promise.all(others.map((host) => host.destroy()));
  if (end === "stop") await intact.server.stop();
  for (const host of others) {
    renameSync(`${host.directory}.image`, host.directory);
    host.start();
  }
  await put(others[0], "/majority");
  return scene;
}

// A voter that is killed has not saved that its last write is committed.
for (const [kept, end] of [
  ["intact voter", "kill"],
  ["majority", "stop"],
]) {
  test(`fork: a rolled-back majority has taken writes → it serves on, and the ${kept} can be chosen`, async (t) => {
    const { fleet, put, keysOn, disaster, aside } = await rollBackMajority(t, end);
    const [intact, ...others] = fleet.hosts;
    intact.start();
    await prove(new Operator(others.map(({ url }) => ({ address: url }))), "history-fork", {
      says: /h1 \(revision 3\) with 1 write that the other side lacks/,
      async remedy() {
        await put(others[1], "/majority");
        assert.deepEqual(aside(), []);
        const [leader] = withRole(await others[0].status(), "leader");
        const follower = others.find(({ name }) => name !== leader);
        const { code, stdout, stderr } = await disaster(kept === "majority" ? follower : intact);
        assert.equal(code, 0, stderr);
        assert.doesNotMatch(stdout, /--since/);
      },
    });
    await fleet.settled(3);
    for (const host of fleet.hosts) assert.deepEqual(await keysOn(host), ["/common", `/${kept}`]);
    assert.deepEqual(aside(), kept === "majority" ? ["h1"] : ["h2", "h3"]);
  });
}
