/** Replicas of a cluster without agents, from the first start to a recovery from one of them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "#client";
import { prove } from "../../support/fixtures/proof.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { Operator, quoted } from "../../support/harness/operator.ts";
import { holdfastCommand, http, poll, probe, run } from "../../support/harness/process.ts";

function disaster(...words: string[]) {
  const { program, args } = holdfastCommand();
  return run(program, [...args, "disaster", ...words]);
}

async function startReplica(member: ClusterMember, ...flags: string[]): Promise<ClusterMember> {
  await member.launch(["--replica", ...flags]).ready();
  return member;
}

test("replicas: without agents", async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 1, electionMs: 500 });
  t.after(() => cluster.dispose());
  const voter = cluster.member(0);
  const operator = new Operator([voter]);
  await operator.ctl("put first 1");
  const small = await startReplica(await cluster.register(true), "--quota-backend-bytes=1");
  const replica = await startReplica(await cluster.register(true));
  const at = (member: ClusterMember, line: string) => new Operator([member]).ctl(line);

  await t.test("a replica serves writes, reads, watches, leases and locks", async () => {
    const client = connect({ endpoints: [replica.clientUrl] });
    t.after(() => client.close());
    const { header } = await client.kv.put("key", "through the replica");
    assert.equal(await at(voter, "get key --print-value-only"), "through the replica\n");
    assert.equal(await at(replica, "get first --print-value-only"), "1\n");
    for await (const { events } of client.watch("key", { startRevision: header.revision })) {
      if (events.length > 0) break;
    }
    const lease = (await at(replica, "lease grant 60")).split(" ")[1];
    assert.match(await at(replica, `lease keep-alive --once ${lease}`), /TTL\(60\)/);
    assert.match(await at(replica, "lock mutex echo held"), /held/);
    assert.equal((await http(`${replica.clientUrl}/readyz`)).status, 200);
  });

  await t.test("its smaller quota refuses nothing, and raises no alarm", async () => {
    assert.equal(await at(small, "put key big"), "OK\n");
    assert.equal(await operator.ctl("alarm list"), "");
    assert.doesNotMatch(await operator.ctl("health"), /quota is in use/);
    await small.stop();
    await startReplica(small);
  });

  await t.test("health shows it with its lag, and does not count it as a voter", async () => {
    const shown = await operator.ctl("health");
    assert.match(shown, new RegExp(`${replica.name} +\\w+ +replica +\\S+ +\\d+s `));
    assert.match(shown, /1 of 1 voters respond/);
    assert.match(
      (await http(`${replica.clientUrl}/metrics`)).body,
      /^holdfast_replica_lag_seconds \d/m,
    );
    assert.doesNotMatch((await http(`${voter.clientUrl}/metrics`)).body, /replica_lag/);
  });

  await t.test(
    "a learner without the flag is added beside them, and serves as in etcd",
    async () => {
      const learner = await cluster.addLearner();
      const refused = await ctl([`--endpoints=${learner.address}`, "put", "key", "no"]);
      assert.match(refused.stderr, /rpc not supported for learner/);
      const second = await ctl([
        `--endpoints=${voter.address}`,
        ...["member", "add", "x", "--learner"],
        "--peer-urls=http://127.0.0.1:1",
      ]);
      assert.match(second.stderr, /too many learner members/);
      await cluster.remove(learner, await learner.id());
    },
  );

  await t.test("member replace says that the new member is a replica too", async () => {
    const plan = await operator.ctl(`member replace ${(await small.id()).toString(16)} --dry-run`);
    assert.match(plan, /as a replica/);
  });

  await t.test("a lost replica is a finding", () =>
    prove(operator, `${small.name} replica-unreachable`, {
      cause: () => small.kill(),
      async remedy(text) {
        await operator.ctl("put key while-it-is-down");
        await operator.run(quoted(text, "holdfast ctl member remove"));
      },
    }),
  );

  await t.test("a restart without a leader → it serves what it has, and reports its lag", () =>
    prove(new Operator([replica, voter]), `${replica.name} replica-lagging`, {
      async cause() {
        await at(replica, "put key last");
        await voter.kill();
        await replica.restart(["--replica"]);
        assert.equal(await at(replica, "get key --consistency=s --print-value-only"), "last\n");
        assert.equal((await http(`${replica.clientUrl}/readyz`)).status, 503);
      },
      remedy: () => voter.start(),
    }),
  );

  await t.test(
    "a replica that has not caught up serves nothing, and is not recovered",
    async () => {
      const joining = await cluster.register(true);
      // It finds the cluster through the other replica, and gets no data without a leader.
      await at(replica, "member list");
      await voter.kill();
      joining.launch(["--replica"]);
      await poll("its port", async () => (await probe(`${joining.clientUrl}/livez`)) !== undefined);
      const range = JSON.stringify({ key: btoa("key"), serializable: true });
      await assert.rejects(
        http(`${joining.clientUrl}/v3/kv/range`, "POST", range, 1_000),
        /no answer/,
      );
      await joining.stop();
      const { code, stdout } = await disaster(joining.dataDirectory);
      assert.match(stdout, /NO: .* has never caught up/);
      assert.equal(code, 1);
    },
  );

  await t.test("it is recovered as a voter, and health asks to drop its flag", async () => {
    await replica.stop();
    const { code, stdout } = await disaster("recover", replica.dataDirectory, "--yes");
    assert.equal(code, 0, stdout);
    assert.match(
      stdout,
      /a replica\n[^]*This replica last heard the leader at 20[^]*Stop the lost voters/,
    );
    assert.match(stdout, new RegExp(`Add ${voter.name} as a replica`));
    await startReplica(replica);
    await prove(new Operator([replica]), "replica-votes", { remedy: () => replica.restart() });
    assert.equal(await at(replica, "get key --print-value-only"), "last\n");
  });

  await t.test(
    "the old voter returns with --replica → it follows the recovered site as a replica",
    async () => {
      // A recovery without writes would give way to an original that starts at the same time.
      await at(replica, "put key recovered");
      await voter.launch(["--replica"]).says(/rejoined as learner/);
      const recovered = new Operator([replica]);
      await recovered.until("a healthy cluster", ({ isHealthy }) => isHealthy);
      assert.match(await recovered.ctl("health"), new RegExp(`${voter.name} +\\w+ +replica`));
      assert.equal(await at(voter, "get key --print-value-only"), "recovered\n");
    },
  );
});

test("replicas: --replica does not create a cluster", async () => {
  const flags = ["--replica"];
  await assert.rejects(
    ProcessCluster.start("holdfast", { members: 1, flags }),
    /a replica cannot create/,
  );
});
