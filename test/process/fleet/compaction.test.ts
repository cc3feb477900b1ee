/** A fleet remembers its mode of automatic compaction. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { prove } from "../../support/fixtures/proof.ts";
import { Operator } from "../../support/harness/operator.ts";
import { holdfastCommand, poll } from "../../support/harness/process.ts";
import { Fleet, type Host, type Launch } from "./harness.ts";

const ALONE = ["--size=1", "--bootstrap-expect=1", "--quota-backend-bytes=2000000"];

async function restart(host: Host, launch: Launch = {}): Promise<void> {
  await host.stop();
  await host.launch(launch).ready();
}

function logs(host: Host, text: string): Promise<void> {
  return poll(text, () => host.server?.tail(500).includes(text) === true);
}

test("fleet: a new fleet compacts for space, and still does without flags and after a restore", async (t) => {
  const fleet = await Fleet.create(t, 1, ALONE);
  const host = fleet.host(1).launch();
  await logs(host, '"to":"space, with a retention of 300s"');
  await fleet.settled(1);
  await restart(host, { flags: ["--auto-compaction-retention=10ms"] });
  await logs(host, "set automatic compaction to space, with a retention of 0.01s");

  const snapshot = join(fleet.directory, "snapshot.db");
  await new Operator([{ address: host.clientUrl }]).ctl(`snapshot save ${snapshot}`);
  await host.destroy();
  await host.launch({ flags: [`--initial-restore-from=${snapshot}`] }).ready();
  using client = fleet.client();
  // Twice the quota.
  for (let at = 0; at < 40; at += 1)
    await client.kv.put("k", Buffer.from(crypto.getRandomValues(new Uint8Array(50_000)).toHex()));
  await logs(host, "starting auto compaction");
});

test("findings: a fleet that compacted for space ran without agents and without compaction → compaction-unknown", async (t) => {
  const fleet = await Fleet.create(t, 1, ALONE);
  const host = fleet.host(1);
  const { program, args } = holdfastCommand();
  const operator = new Operator([{ address: host.clientUrl }]);
  const command = [program, ...args, `--initial-cluster=h1=${host.peerUrl}`];
  await restart(host);
  await fleet.settled(1);
  await restart(host, { flags: ["--auto-compaction-retention=1h"] });
  await logs(host, "set automatic compaction to space, with a retention of 3600s");
  await restart(host, { command });
  await operator.ctl("put k v");
  await restart(host);
  await prove(operator, "compaction-unknown", {
    says: /--auto-compaction-mode=periodic to keep all history/,
    async remedy() {
      await restart(host, { flags: ["--auto-compaction-mode=periodic"] });
      await logs(host, "set automatic compaction to off");
    },
  });
  assert.doesNotMatch(host.server?.tail(500) ?? "", /"to":"space/);
});
