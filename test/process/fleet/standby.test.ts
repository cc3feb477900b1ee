/** What clients, monitors and operators see of hosts that have no member. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync } from "node:fs";
import { test } from "node:test";
import { connect } from "node:tls";
import { ctl } from "../../support/harness/ctl.ts";
import { http, poll, PROBE_MS_MAX } from "../../support/harness/process.ts";
import { Fleet } from "./harness.ts";

test("fleet: hosts without a member", async (t) => {
  const fleet = await Fleet.create(t, 2, ["--size=1", "--bcrypt-cost=4"]);
  const [voter, standby] = [fleet.host(1), fleet.host(2)];
  const urls = `${standby.clientUrl},${standby.clientUrl.replace("http", "https")}`;
  standby.launch({ flags: ["--auto-tls", `--listen-client-urls=${urls}`] });
  await poll("the standby listens", async () => (await standby.page("/livez")).status === 200);

  await t.test(
    "standby: /version does not guess the cluster version before the host has a cluster",
    async () => {
      await assert.rejects(http(`${standby.clientUrl}/version`, "GET", undefined, PROBE_MS_MAX));
    },
  );

  voter.launch({ flags: ["--bootstrap-expect=1"] });
  await fleet.settled(1, 1);

  await t.test("a standby serves /version and /livez, but disconnects key requests", async () => {
    await poll("it knows the version", async () => (await standby.page("/version")).status === 200);
    const [own, members] = await Promise.all(
      [standby, voter].map(async ({ clientUrl: url }) =>
        JSON.parse((await http(`${url}/version`)).body),
      ),
    );
    assert.match(own.etcdcluster, /^3\./);
    assert.deepEqual([own.etcdserver, own.etcdcluster], [members.etcdserver, members.etcdcluster]);
    for (const path of ["/v2/keys/a", "/v3/kv/range", "/v3beta/watch"]) {
      await assert.rejects(http(standby.clientUrl + path), path);
    }
    assert.equal((await standby.page("/livez/serializable_read")).status, 200);
    assert.match((await standby.page("/readyz")).body, /^\[-\]member failed: /);
  });

  await t.test(
    "a standby answers health and fleet status, with a member's permissions",
    async () => {
      const at = ({ clientUrl: url }: typeof voter, line: string) =>
        ctl([`--endpoints=${url}`, ...line.split(" ")]);
      const health = await at(standby, "health");
      assert.equal(health.code, 0, health.stdout + health.stderr);
      assert.match(health.stdout, /^standbys: h2\n1 of 1 voters respond/m);
      assert.match((await at(standby, "fleet status -w table")).stdout, /^! .*--auto-tls/m);

      for (const line of ["user add root:secret", "user grant-role root root", "auth enable"])
        assert.equal((await at(voter, line)).code, 0);
      const page = JSON.parse((await http(`${standby.clientUrl}/health/cluster`)).body);
      assert.deepEqual(page, { needs: "user", isRelayed: true });
      assert.equal((await http(`${voter.peerUrl}/health/cluster`)).status, 400);
      assert.match((await at(standby, "health")).stderr, /needs credentials/);
      assert.match((await at(standby, "health --user=root:wrong")).stderr, /authentication failed/);
      for (const command of ["health", "fleet status"]) {
        const { code, stdout, stderr } = await at(standby, `${command} --user=root:secret`);
        assert.equal(code, 0, stderr);
        assert.match(stdout, /^! .*--auto-tls/m);
      }
      assert.equal((await at(voter, "auth disable --user=root:secret")).code, 0);
    },
  );

  await t.test("a monitor that offers HTTP/2 to a standby gets HTTP/1.1", async () => {
    const socket = connect({
      host: "127.0.0.1",
      port: standby.ports.client,
      ALPNProtocols: ["h2", "http/1.1"],
      rejectUnauthorized: false,
    });
    await once(socket, "secureConnect");
    const { alpnProtocol } = socket;
    socket.destroy();
    assert.equal(alpnProtocol, "http/1.1");
  });

  await t.test(
    "clone: a cloned host discards its copy of the data, is reported, and blocks a drain",
    async () => {
      await Promise.all([standby.destroy(), voter.server?.stop()]);
      cpSync(voter.directory, standby.directory, { recursive: true });
      voter.launch();
      await fleet.settled(1);
      standby.launch({ flags: ["--host-id=id-h1"] });
      const named = /h1 \(\S+\) and h2 \(\S+\) have the same host id/;
      await voter.server?.says(named);
      const { hosts } = await fleet.until("the clone is empty", (status) =>
        status.hosts.some(({ setAside }) => setAside.at(-1)?.endsWith("-copy")),
      );
      assert.deepEqual(
        hosts.map(({ role, note }) => [role, named.test(note ?? "")]),
        [
          ["leader", false],
          ["waiting", true],
        ],
      );
      const { code, stderr } = await ctl([fleet.endpoints, "fleet", "drain", "h2"]);
      assert.equal(code, 1);
      assert.match(stderr, named);
    },
  );
});
