/** The findings about a fleet: each is raised by its cause, and cleared as it says. */
import { test } from "node:test";
import { prove, proveEach } from "../fixtures/proof.ts";
import { SKIP_UNLESS_LONG } from "../harness/long-suite.ts";
import { NamespaceNetwork, namespacesMissing } from "../harness/network.ts";
import { Operator, quoted } from "../harness/operator.ts";
import { holdfastCommand } from "../harness/process.ts";
import { Fleet } from "./harness.ts";

test("findings: a fleet of one voter and two standbys", async (t) => {
  const fleet = await Fleet.create(t, 3, ["--size=1", "--dead-after=5s"]);
  const [h1, h2, h3] = fleet.hosts;
  h1.start({ flags: ["--bootstrap-expect=1", "--bootstrap-hosts=h1"] });
  await fleet.settled(1);
  const operator = new Operator([{ address: h1.url }]);
  await proveEach(t, operator, {
    "fleet-blocked": {
      cause: () => operator.ctl("fleet resize 3 --no-wait"),
      says: /rule no-standby/,
      remedy: (text) => operator.run(`${quoted(text, "holdfast ctl fleet resize")} 1`),
    },
    "fleet-host-conflict": {
      cause: () => [h2, h3].map((host) => host.start({ flags: ["--host-id=id-h2"] })),
      says: /restart each clone with a --host-id of its own/,
      remedy: () => h3.kill().then(() => h3.start()),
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
        h2.start();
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
    fleet.host(1).start({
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
