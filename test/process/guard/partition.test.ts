/**
 * Three datacenters, as network namespaces or behind delaying proxies, each with a member and a
 * heartbeat writer. The leader's is cut off, so the majority also goes through a leader change.
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { IS_IDLE, SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { NamespaceNetwork, namespacesMissing } from "../../support/harness/network.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  Background,
  holdfastCommand,
  poll,
  ROOT,
  run,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { DISTANT_TIMING, ThreeSites } from "../../support/harness/sites.ts";
import {
  guard,
  isAlive,
  logged,
  WAIT_TIMEOUT_MS,
  printed,
  startGuard,
  untilGone,
  type Where,
} from "./support.ts";

const EXAMPLES = join(ROOT, "examples", "guard");
const SYNC = join(EXAMPLES, "sync.sh");
const ESCALATION_MS = 400;
const STUBBORN = `trap '' INT TERM; echo "started $HOLDFAST_GUARD_VALUE $$"; exec sleep 600`;
const STARTED = /^started (\S+) (\d+)$/;

function at(member: ClusterMember): Where {
  return { endpoints: member.clientUrl, prefix: member.place.prefix };
}

function storage(): string {
  const directory = temporaryDirectory("sync");
  for (const dc of ["dc1", "dc2"]) mkdirSync(join(directory, dc));
  writeFileSync(join(directory, "dc1", "old-file"), "data");
  return directory;
}

/** A datacenter's link to the others. `readMs` is enough for a linearizable read over it. */
interface Link {
  cut(member: ClusterMember): void;
  heal(member: ClusterMember): void;
  readonly readMs: number;
}

async function switchOver(
  t: TestContext,
  cluster: ProcessCluster,
  maxStaleMs: number,
  link: Link,
): Promise<void> {
  t.after(() => cluster.dispose());
  const guardRun = ["run", "--restart=on-fresh", `--max-stale=${maxStaleMs}ms`];
  const minority = await cluster.leader();
  const majority = cluster.members.find((member) => member !== minority) as ClusterMember;
  const switchTo = async (key: string, value: string): Promise<void> => {
    const { code, stderr } = await guard(
      at(majority),
      "switch",
      key,
      value,
      "--forgotten-bound",
      "0",
    );
    assert.equal(code, 0, stderr);
  };
  await Promise.all([switchTo("/primary", "dc1"), switchTo("/steady", "on")]);
  for (const member of [minority, majority]) startGuard(t, at(member), "beat", "--period", "300ms");
  const kill = ["--kill", "INT:200ms,TERM:200ms,KILL"];
  const [cutOff, steady] = [minority, majority].map((member) => {
    return ["quorum", "heartbeat"].map((method) => {
      const flags = [...kill, "--method", method, "--key", "/steady"];
      return startGuard(t, at(member), ...guardRun, ...flags, "--", "sh", "-c", STUBBORN);
    });
  }) as [Background[], Background[]];
  const [guarded, unguarded] = [storage(), storage()];
  const job = startGuard(
    t,
    at(minority),
    ...guardRun,
    "--key=/primary",
    ...kill,
    "--",
    SYNC,
    guarded,
  );
  const plainJob = new Background(SYNC, [unguarded, "dc1"]);
  t.after(() => plainJob.end("SIGKILL"));
  const pidOf = async (one: Background): Promise<number> =>
    Number((await printed(one, STARTED))[2]);
  const cutOffPids = await Promise.all(cutOff.map(pidOf));
  const steadyPids = await Promise.all(steady.map(pidOf));
  await printed(job, /^synced dc1 to dc2$/);

  link.cut(minority);
  const cutAtMs = performance.now();
  const stopping = cutOffPids.map((pid) =>
    untilGone([pid]).then(() => performance.now() - cutAtMs),
  );
  await switchTo("/primary", "dc2");
  for (const directory of [guarded, unguarded])
    writeFileSync(join(directory, "dc2", "new-file"), "data");
  await poll(
    "the loss of a file",
    () => !existsSync(join(unguarded, "dc2", "new-file")),
    WAIT_TIMEOUT_MS,
  );
  const stopMs = await Promise.all(stopping);
  for (const one of cutOff) await logged(one, /stopping the command \(unreachable\)/);

  link.heal(minority);
  const healedAtMs = performance.now();
  const rejoining = poll("the member's return", async () => {
    const request = { key: Buffer.from("/primary") };
    return (await minority.client.call(METHODS.range, request, { deadlineMs: link.readMs })).ok;
  }).then(
    () => performance.now() - healedAtMs,
    (error) => assert.fail(`${error}\n${minority.server.log}`),
  );
  const restartMs = await Promise.all(
    cutOff.map((one) => printed(one, STARTED, 2).then(() => performance.now() - healedAtMs)),
  );
  await printed(job, /^synced dc2 to dc1$/);
  for (const dc of ["dc1", "dc2"]) {
    assert.deepEqual(readdirSync(join(guarded, dc)).sort(), ["new-file", "old-file"]);
    assert.deepEqual(readdirSync(join(unguarded, dc)), ["old-file"]);
  }
  assert.deepEqual(
    steadyPids.map(isAlive),
    [true, true],
    steady.map(({ stderr }) => stderr).join(""),
  );

  const shown = (times: number[]): string => times.map(Math.round).join(" and ");
  t.diagnostic(`quorum and heartbeat: gone ${shown(stopMs)} ms after the cut`);
  t.diagnostic(`quorum and heartbeat: restarted ${shown(restartMs)} ms after the heal`);
  t.diagnostic(`the member served reads ${shown([await rejoining])} ms after the heal`);
  // The stop time limit holds only on a machine that is not overloaded. The restart time is
  // reported, not asserted: it depends on how soon the member reconnects to its peers.
  if (IS_IDLE) assert.ok(Math.max(...stopMs) <= maxStaleMs + ESCALATION_MS + 200);
}

test("partition: only the guards on the minority side stop their commands, and a switchover of the file sync loses no file", {
  skip: namespacesMissing(),
}, async (t) => {
  const network = new NamespaceNetwork();
  const options = { members: 3, network, heartbeatMs: 50, electionMs: 500 };
  await switchOver(t, await ProcessCluster.start("holdfast", options), 6_000, {
    cut: ({ place }) => network.cut(place.peerHost),
    heal: ({ place }) => network.heal(place.peerHost),
    readMs: 100,
  });
});

test("partition: the same holds for three sites that are 40 and 150 ms apart", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const network = new ThreeSites([40, 150, 150]);
  const cluster = await ProcessCluster.start("holdfast", {
    members: 3,
    network,
    ...DISTANT_TIMING,
  });
  await switchOver(t, cluster, 15_000, {
    cut: ({ place }) => network.toggle(place),
    heal: ({ place }) => network.toggle(place),
    readMs: 1_000,
  });
});

test("example: switchover.sh loses a file only without the guard", {
  skip: SKIP_UNLESS_LONG,
}, async () => {
  const { program, args } = holdfastCommand();
  const ports = await Promise.all(Array.from({ length: 6 }, () => freePort()));
  const env = { HOLDFAST: [program, ...args].join(" "), PORTS: ports.join(" ") };
  const { code, stdout, stderr } = await run(join(EXAMPLES, "switchover.sh"), [], {
    env,
    deadlineMs: 120_000,
  });
  assert.equal(code, 0, stderr);
  assert.match(stdout, /^guarded: dc2 has new-file old-file\nunguarded: dc2 has old-file\n$/m);
});
