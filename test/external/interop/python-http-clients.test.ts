/** Debian's python3-etcd3gw and python3-etcd on three members, the leader killed half way. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { Background, ROOT } from "../../support/harness/process.ts";

const PYTHON = "/usr/bin/python3";
const SCRIPT = join(ROOT, "test/external/interop", "python-http-clients.py");

const EXPECTED = {
  etcd3gw: [
    "create False replace True [b'2']",
    "lock True False",
    "ready",
    "lease 600 [b'w/1']",
    "lock True True",
    "watch [('PUT', b'w/1'), ('DELETE', b'w/1')]",
    "members 3 [b'3']",
    "done",
  ],
  etcd: [
    "exists 2",
    "lock True False",
    "ready",
    "history 2",
    "ttl expire",
    "lock True",
    "members 3 3 True",
    "done",
  ],
};

for (const [name, expected] of Object.entries(EXPECTED)) {
  const isInstalled = spawnSync(PYTHON, ["-c", `import ${name}`]).status === 0;
  const skip = isInstalled ? false : `python3-${name} is not installed`;
  test(`python3-${name}: keys, watches, TTLs and locks go on after the leader is killed`, {
    skip,
  }, async (t) => {
    const cluster = await ProcessCluster.start("holdfast", { members: 3, flags: ["--enable-v2"] });
    t.after(() => cluster.dispose());
    const leader = await cluster.leader();
    const addresses = [leader, ...(await cluster.followers())].map(({ address }) => address);
    const client = new Background(PYTHON, [SCRIPT, name, ...addresses]);
    t.after(() => client.end("SIGKILL"));
    await client.until((out) => out.includes("ready"), 60_000);
    await leader.kill();
    client.write("\n");
    await client.until((out) => out.includes("done"), 90_000);
    assert.deepEqual(client.stdout.trimEnd().split("\n"), expected);
  });
}
