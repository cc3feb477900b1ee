/**
 * The health of a cluster of processes as its members are frozen and killed: `holdfast health`, and
 * `cluster-health` of the v2 API.
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { prove } from "../../support/fixtures/proof.ts";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { Operator } from "../../support/harness/operator.ts";
import { Pki } from "../../support/harness/pki.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  Background,
  type CommandResult,
  holdfastCommand,
  poll,
  run,
  start,
} from "../../support/harness/process.ts";

const { program, args: MAIN } = holdfastCommand();
/** Timeout for a process to start on a busy machine. */
const BEGIN_MS_MAX = 30_000;

function holdfast(...words: string[]): Promise<CommandResult> {
  return run(program, [...MAIN, ...words], { deadlineMs: 60_000 });
}

describe("health of three members", { timeout: 120_000 }, () => {
  let cluster: ProcessCluster;
  let follower: ClusterMember;
  let ids: Map<ClusterMember, string>;

  before(async () => {
    cluster = await ProcessCluster.start("holdfast", { members: 3 });
    follower = (await cluster.followers())[0] as ClusterMember;
    ids = new Map();
    for (const member of cluster.members) ids.set(member, (await member.id()).toString(16));
  });
  after(async () => {
    await cluster?.dispose();
  });

  const all = (): string => cluster.addresses.join(",");
  const idOf = (member: ClusterMember): string => ids.get(member) ?? "";
  const healthyLine = (member: ClusterMember): string =>
    `member ${idOf(member)} is healthy: got healthy result from ${member.clientUrl}`;

  /** The state printed for each member ID, and for the cluster. */
  function verdicts(text: string): Record<string, string> {
    const found: Record<string, string> = {};
    for (const [, id = "", word = ""] of text.matchAll(/^member (\S+) is (\w+)/gm)) {
      found[id] = word;
    }
    found["cluster"] = /^cluster is (\w+)$/m.exec(text)?.[1] ?? "";
    return found;
  }

  test("health: a healthy cluster → the cluster-health lines, a summary table and exit code 0", async () => {
    const { code, stdout, stderr } = await holdfast("health", "--endpoints", follower.address);
    assert.equal(`${code} ${stderr}`, "0 ");
    for (const member of cluster.members) assert.ok(stdout.includes(healthyLine(member)));
    assert.match(stdout, /^cluster is healthy\n\nMEMBER +ID +ROLE +VERSION +LAG/m);
    assert.match(stdout, new RegExp(`^m\\d +${idOf(follower)} +follower +3\\.7\\.1 +\\d+ `, "m"));
    assert.match(stdout, /^3 of 3 voters respond, 1 more may fail; the leader is m\d;/m);
    assert.match(stdout, /^Holdfast release: \d+\.\d+\.\d+\S*$/m);
    const brief = await holdfast("health", "--brief", "--endpoints", follower.address);
    assert.equal(brief.stdout, `${stdout.split("\n\n")[0]}\n`);
  });

  test("health: a frozen member → unreachable within --timeout, and the others are reported healthy", async (t) => {
    const watching = new Background(program, [
      ...MAIN,
      ...["health", "--endpoints", all(), "--watch", "--interval", "100ms", "--timeout", "1s"],
    ]);
    t.after(() => watching.end("SIGKILL"));
    await watching.until((text) => text.includes("voters respond"), BEGIN_MS_MAX);
    follower.pause();
    try {
      await watching.until(
        (text) => text.includes(`${follower.name} is unreachable`) && text.includes("is degraded"),
        BEGIN_MS_MAX,
      );
      for (const words of [
        ["health", "--timeout", "1s"],
        ["ctl", "cluster-health", "--timeout", "1s"],
      ]) {
        // On a busy machine, the two that are left may be in an election.
        let found!: CommandResult;
        await poll(
          "a check while both know the leader",
          async () => {
            found = await holdfast(...words, "--endpoints", all());
            const states = Object.values(verdicts(found.stdout));
            return (
              states.filter((state) => state === "healthy").length >= 2 &&
              !states.includes("unavailable")
            );
          },
          BEGIN_MS_MAX,
        );
        assert.equal(found.code, 5);
        const expected = Object.fromEntries([...ids.values()].map((id) => [id, "healthy"]));
        assert.deepEqual(verdicts(found.stdout), {
          ...expected,
          [idOf(follower)]: "unreachable",
          cluster: "degraded",
        });
        assert.match(found.stdout, /Client\.Timeout exceeded while awaiting headers/);
      }
    } finally {
      follower.resume();
    }
    await watching.until((text) => /is healthy\n(?!.*is degraded)/s.test(text), BEGIN_MS_MAX);
    assert.equal(await watching.end("SIGINT"), 0);
    await cluster.caughtUp();
  });

  test("cluster-health: --forever → prints the result and repeats until Ctrl-C", async (t) => {
    const words = [...MAIN, "ctl", "--endpoints", all(), "cluster-health", "--forever"];
    const forever = new Background(program, words);
    t.after(() => forever.end("SIGKILL"));
    await forever.until((text) => text.endsWith("next check after 10 second...\n\n"), BEGIN_MS_MAX);
    assert.match(forever.stdout, /^cluster is healthy\n\nnext check/m);
    assert.equal(await forever.end("SIGINT"), 0);
  });

  test("health: a NOSPACE alarm → the cluster is degraded, and the alarm and its member are named", async () => {
    const memberId = await follower.id();
    await follower.client.must(METHODS.alarm, { action: 1, memberId, alarm: 1 });
    await cluster.caughtUp();
    const { code, stdout } = await holdfast("health", "--endpoints", all());
    assert.equal(code, 5);
    assert.match(stdout, /^cluster is degraded$/m);
    assert.match(
      stdout,
      new RegExp(
        `^! ${follower.name}: alarm NOSPACE: an operator has raised it.*alarm disarm`,
        "m",
      ),
    );
    await follower.client.must(METHODS.alarm, { action: 2, memberId, alarm: 1 });
  });

  test("health: a member that was added but never started → reported with its peer URL", async () => {
    const url = `http://127.0.0.1:${await freePort()}`;
    let id = 0n;
    await poll("a healthy cluster", async () => {
      const { client } = cluster.member(0);
      const answer = await client.call(METHODS.memberAdd, { peerUrls: [url], isLearner: true });
      if (answer.ok) id = answer.value.member?.id ?? 0n;
      return answer.ok;
    });
    await cluster.caughtUp();
    const { code, stdout } = await holdfast("health", "--endpoints", all());
    await cluster.member(0).client.must(METHODS.memberRemove, { id });
    assert.equal(code, 5);
    const hex = id.toString(16);
    assert.match(
      stdout,
      new RegExp(`^member ${hex} is unreachable: no available published client urls$`, "m"),
    );
    assert.match(
      stdout,
      new RegExp(`^! ${hex}: it was added but has never .* at ${url} or, `, "m"),
    );
  });

  test("health: two, one or no members left → degraded, unavailable, cannot list members; exit codes 5, 5, 4", async () => {
    const [gone, next, last] = [...cluster.members] as [
      ClusterMember,
      ClusterMember,
      ClusterMember,
    ];
    await gone.kill();
    await poll("another leader", async () => (await last.status())?.leader !== 0n, 20_000);
    await cluster.caughtUp();
    const two = await holdfast("health", "-w", "json", "--endpoints", all());
    const { verdict, failureTolerance, members } = JSON.parse(two.stdout) as {
      verdict: string;
      failureTolerance: number;
      members: { name: string; role: string }[];
    };
    assert.deepEqual(
      { code: two.code, verdict, failureTolerance },
      { code: 5, verdict: "degraded", failureTolerance: 0 },
    );
    assert.equal(members.find(({ name }) => name === gone.name)?.role, "silent");

    await next.kill();
    await poll("no leader", async () => (await last.status())?.leader === 0n, 20_000);
    const one = await holdfast("ctl", "cluster-health", "--endpoints", all());
    assert.equal(one.code, 5);
    assert.deepEqual(verdicts(one.stdout), {
      [idOf(gone)]: "unreachable",
      [idOf(next)]: "unreachable",
      [idOf(last)]: "unhealthy",
      cluster: "unavailable",
    });
    const glance = await holdfast("health", "--endpoints", all());
    assert.match(glance.stdout, /^! no quorum: 1 more of the 3 voters/m);

    await last.kill();
    const none = await holdfast("ctl", "cluster-health", "--endpoints", last.clientUrl);
    assert.equal(none.code, 4);
    assert.equal(none.stdout, "cluster may be unhealthy: failed to list members\n");
    const refused = `dial tcp ${last.address}: connect: connection refused`;
    assert.equal(
      none.stderr,
      `Error:  client: etcd cluster is unavailable or misconfigured; error #0: ${refused}\n\nerror #0: ${refused}\n\n`,
    );
    const health = await holdfast("health", "--endpoints", all());
    assert.equal(health.code, 4);
    assert.equal(health.stdout, "cluster may be unhealthy: failed to list members\n");
    const json = await holdfast("health", "-w", "json", "--endpoints", all());
    assert.equal((JSON.parse(json.stdout) as { errors: string[] }).errors.length, 3);
  });
});

// Regression: with plain HTTP locally and TLS for all other hosts, a user who gave no certificate
// was told that the quorum was lost, with no mention of certificates.
test("health: a member that requires TLS certificates → names each missing option", async (t) => {
  const pki = new Pki();
  const { certFile, keyFile } = pki.issue("server");
  const [plain, secure] = [await freePort(), await freePort()];
  const urls = [`http://127.0.0.1:${plain}`, `https://127.0.0.1:${secure}`];
  const server = await start("holdfast", {
    isReadyAwaited: false,
    flags: [
      ...["--listen-client-urls", urls.join(","), "--advertise-client-urls", urls[1] as string],
      ...["--cert-file", certFile, "--key-file", keyFile, "--trusted-ca-file", pki.caFile],
    ],
  });
  t.after(() => server.dispose());
  const health = (...words: string[]): Promise<CommandResult> =>
    holdfast("health", `--endpoints=${urls[0]}`, ...words);
  await server.says(/ready to serve client requests/);
  const without = await health();
  assert.match(without.stdout, /^! default: it is running, but the TLS .* --cacert$/m);
  assert.doesNotMatch(without.stdout, /quorum|disaster|does not respond/);
  const half = await health("--cacert", pki.caFile);
  assert.match(half.stdout, /^! default: it is running, but the TLS .* --cert and --key$/m);
  const whole = await health("--cacert", pki.caFile, "--cert", certFile, "--key", keyFile);
  assert.equal(whole.code, 0, whole.stdout);
  const operator = new Operator([{ address: urls[0] }], { ETCDCTL_CACERT: pki.caFile });
  await prove(operator, "tls-rejected", {
    remedy: () =>
      (operator.env = { ...operator.env, ETCDCTL_CERT: certFile, ETCDCTL_KEY: keyFile }),
  });
});
