/** The findings about a fleet: each is raised by its cause, and cleared as it says. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { prove, proveEach } from "../../support/fixtures/proof.ts";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { NamespaceNetwork, namespacesMissing } from "../../support/harness/network.ts";
import { Operator, quoted } from "../../support/harness/operator.ts";
import { holdfastCommand } from "../../support/harness/process.ts";
import { flipEach, storeFileOf } from "../../support/harness/store-file.ts";
import { Fleet, withRole } from "./harness.ts";

test("findings: a fleet of one voter and two standbys", async (t) => {
  const fleet = await Fleet.create(t, 3, ["--size=1", "--dead-after=15s"]);
  const [h1, h2, h3] = fleet.members;
  h1.launch({ flags: ["--bootstrap-expect=1", "--bootstrap-hosts=h1"] });
  await fleet.settled(1);
  const operator = new Operator([{ address: h1.clientUrl }]);
  await proveEach(t, operator, {
    "fleet-blocked": {
      cause: () => operator.ctl("fleet resize 3 --no-wait"),
      says: /rule no-standby/,
      remedy: (text) => operator.run(`${quoted(text, "holdfast ctl fleet resize")} 1`),
    },
    "fleet-host-conflict": {
      cause: () => [h2, h3].map((host) => host.launch({ flags: ["--host-id=id-h2"] })),
      says: /restart each clone with a --host-id of its own/,
      remedy: () => h3.kill().then(() => h3.launch()),
    },
    "fleet-restart-stopped": {
      async cause() {
        await fleet.settled(1, 2);
        h2.server?.signal("SIGSTOP");
        await operator.ctl("fleet restart --no-wait");
      },
      says: /h2 did not come back/,
      async remedy() {
        await h2.kill();
        h2.launch();
        await fleet.settled(1, 2);
      },
    },
  });
});

test("findings: an agent's peer port is on the network without TLS → peer-port-plain", {
  skip: SKIP_UNLESS_LONG || namespacesMissing(),
}, async (t) => {
  const network = new NamespaceNetwork();
  t.after(() => network.dispose());
  const { prefix, clientHost, peerHost } = await network.place();
  const fleet = await Fleet.create(t, 1, []);
  const [client, peer] = [`http://${clientHost}:2379`, `http://${peerHost}:2380`];
  const { program, args } = holdfastCommand();
  const start = (...more: string[]) =>
    fleet.host(1).launch({
      command: [...prefix, program, ...args, "agent", "--size=1", "--bootstrap-expect=1"],
      flags: [
        ...[`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`, "--host-id=h1"],
        ...[
          `--listen-peer-urls=${peer}`,
          `--initial-advertise-peer-urls=${peer}`,
          `--join=${peer}`,
        ],
        ...more,
      ],
    });
  const operator = new Operator([{ address: client }]);
  const host = start();
  await prove(operator, "h1 peer-port-plain", {
    async remedy(text) {
      const filled = (words: string) =>
        quoted(text, words).replace("FILE", `${fleet.directory}/secret`);
      await operator.run(filled("holdfast pki init"));
      await host.server?.stop();
      start(...filled("--cluster-secret-file").split(" "));
    },
  });
});

test("findings: a voter's store is corrupted four times → faulty-hardware, and its command drains the host", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const fleet = await Fleet.create(t, 4, ["--size=3", "--bootstrap-expect=3"]);
  fleet.firstHosts = 3;
  for (const host of fleet.members.slice(0, 3)) host.launch();
  await fleet.settled(3);
  fleet.host(4).launch();
  const faulty = fleet.host(withRole(await fleet.settled(3, 1), "voter")[0]);
  const client = new TestClient(faulty.clientUrl.replace("http://", ""));
  t.after(() => client.close());
  const corrupt = async (round: number): Promise<void> => {
    const key = Buffer.from(`the key of round ${round}`);
    await client.must(METHODS.put, { key });
    // The record is then in the file, and not cached in memory.
    await client.must(METHODS.defragment, {});
    flipEach(storeFileOf({ dataDirectory: faulty.directory }), key);
    // The read meets the corruption, and is forwarded.
    assert.equal((await client.must(METHODS.range, { key, serializable: true })).kvs.length, 1);
  };
  const others = fleet.members.filter((host) => host !== faulty);
  await prove(
    new Operator(others.map(({ clientUrl: url }) => ({ address: url }))),
    "faulty-hardware",
    {
      async cause() {
        for (const round of [1, 2, 3]) {
          await corrupt(round);
          await faulty.server?.says("repair complete", { times: round, deadlineMs: 60_000 });
          await fleet.settled(3, 1);
        }
        await corrupt(4);
      },
    },
  );
  assert.ok(withRole(await fleet.settled(3), "leader", "voter").includes("h4"));
});
