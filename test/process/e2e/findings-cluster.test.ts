/** Findings about how members are set up: each is raised by its cause, and cleared as it says. */
import { rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { prove, proveEach } from "../../support/fixtures/proof.ts";
import { METHODS } from "../../support/harness/client.ts";
import {
  ProcessCluster,
  type ClusterMember,
  type ClusterOptions,
} from "../../support/harness/cluster.ts";
import { put } from "../../support/harness/diagnosis.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Operator, quoted } from "../../support/harness/operator.ts";
import { freePort } from "../../support/harness/ports.ts";
import { poll } from "../../support/harness/process.ts";
import { repeat } from "../../support/harness/repeat.ts";
import { ThreeSites } from "../../support/harness/sites.ts";

const COMPARE_VALUE = 3;
/** A fault in the processor of m2: it finds one value different from itself. */
const MISCOMPARES = `const { compare } = Buffer;
  if (process.argv.includes("--name=m2"))
    Buffer.compare = (a, b) => (String(a) === "faulty" ? 1 : compare(a, b));`;

async function started(t: TestContext, options: ClusterOptions): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.start("holdfast", options);
  t.after(() => cluster.dispose());
  return cluster;
}

test("findings: addresses, settings and priorities of three members", async (t) => {
  const flagsOf = (name: string) => (name === "m3" ? [] : ["--zone=a"]);
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(MISCOMPARES)}` };
  const cluster = await started(t, { members: 3, electionMs: 500, flagsOf, env });
  const [m1, m2, m3] = cluster.members;
  const operator = new Operator([m1]);
  const elsewhere = `http://127.0.0.1:${await freePort()}`;
  const leads = (member: ClusterMember) =>
    poll(`${member.name} leads`, async () => (await cluster.leader()) === member);
  const failAsLeader = async (): Promise<void> => {
    if ((await cluster.leader()) !== m2) return await delay(200);
    m2.pause();
    await poll("another leader", async () => (await cluster.leader()) !== m2);
    m2.resume();
  };
  let stopFailing = async (): Promise<void> => {};

  await proveEach(t, operator, {
    "never-started": {
      cause: () => cluster.register(true),
      remedy: (text) => operator.run(quoted(text, "holdfast ctl member remove")),
    },
    // The restarts of some remedies also bring about the cause of a later row.
    "zone-missing": {
      says: /no zone is known for m3/,
      remedy: () => m3.restart(["--zone=c", "--max-txn-ops=5"]),
    },
    "zone-holds-quorum": { says: /of zone a\./, remedy: () => m2.restart(["--zone=b"]) },
    // It is no rolling change, since the host that started last has the old value.
    "settings-differ": {
      says: /--max-txn-ops differs between \(m1, m2\) and \(m3\)/,
      remedy: () => m3.restart(["--zone=c", `--advertise-client-urls=${m2.clientUrl}`]),
    },
    "client-url-shared": {
      remedy: () => m3.restart(["--zone=c", `--advertise-client-urls=${elsewhere}`]),
    },
    "m3 endpoint-unreachable": { remedy: () => m3.restart(["--zone=c"]) },
    "quorum-unknown": {
      cause: () => [m2, m3].forEach((member) => member.pause()),
      remedy: () => [m2, m3].forEach((member) => member.resume()),
    },
    "corrupt-cluster": {
      async cause() {
        await cluster.moveLeader(m1);
        await put(m1, "faulty");
        await m3.stop();
        const key = Buffer.from("faulty");
        const compare = [{ key, target: COMPARE_VALUE, value: key }];
        await m1.client.must(METHODS.txn, { compare, success: [{ put: { key } }] });
      },
      says: /start any stopped members/,
      remedy: () => m3.launch(["--zone=c"]),
    },
    "m3 leader-held": {
      async cause() {
        await operator.ctl("member priority m2 9");
        await leads(m2);
        await new Operator([m2]).ctl(`move-leader ${(await m3.id()).toString(16)}`);
      },
    },
    "m2 preferred-leader-backoff": {
      cause() {
        stopFailing = repeat(t, failAsLeader);
      },
      // The wait grows with each failure, and must be long enough for the command to end it.
      says: /waits another \d\d+ s/,
      remedy: () => stopFailing(),
    },
    "m3 peer-url-differs": {
      async cause() {
        await m3.stop();
        // The operator says that this is no copy, but does not update the member list.
        rmSync(`${m3.dataDirectory}/member/address.json`);
        m3.launch([
          `--listen-peer-urls=${elsewhere}`,
          `--initial-advertise-peer-urls=${elsewhere}`,
        ]);
      },
      says: /the others do not reach it/,
    },
  });
});

test("findings: one of five members in three zones is down → no-zone-tolerance", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const flagsOf = (name: string) => [`--zone=z${Math.ceil(Number(name.slice(1)) / 2)}`];
  const [m1, , , , m5] = (await started(t, { members: 5, flagsOf })).members;
  await prove(new Operator([m1]), "no-zone-tolerance", {
    cause: () => m5.kill(),
    remedy: () => m5.launch(),
  });
});

test("findings: distant members with a short election timeout → timeouts-too-short", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const network = new ThreeSites([120, 120, 120]);
  const { members } = await started(t, { members: 2, network });
  const operator = new Operator(members);
  await prove(operator, "timeouts-too-short", {
    async remedy(text) {
      for (const member of members) await member.restart(quoted(text, "--heartbeat").split(" "));
      // The finding is also absent while no round trip has been measured.
      const isMeasured = async () => (await operator.ctl("health")).includes("ROUND TRIP");
      await poll("a round trip is measured", isMeasured);
    },
  });
});
