/**
 * docs/start/servers.md and docs/operating/install.md, followed literally on three empty Debian
 * hosts that boot systemd. Two install the Debian package and one the archive. Each test builds
 * on those before it.
 */
import assert from "node:assert/strict";
import { cpSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { ROOT, temporaryDirectory } from "../../support/harness/process.ts";
import { Machine } from "./machine.ts";
import { buildRelease, commandsOf, START_PAGE } from "./manual.ts";
import { skipWithout } from "./root-file-system.ts";
import { IsolatedNetwork } from "./sandbox.ts";

const skip = skipWithout({
  debootstrap: "debootstrap",
  "systemd-nspawn": "systemd-container",
  ip: "iproute2",
});

const CHECK = commandsOf("Check the cluster", START_PAGE).join("");
/** The manual's environment for `holdfast ctl`. */
const AS_CLIENT = `${CHECK.match(/^export .*\n/gm)?.join("")}`;
/** Where the subnet agent and the guard expect a client's files. /mnt stands in for scp. */
const COPY_CLIENT_FILES = `install -m 0640 -g holdfast /mnt/app/ca.pem /etc/holdfast/ca.pem
  install -m 0640 -g holdfast /mnt/app/cert.pem /etc/holdfast/client.pem
  install -m 0640 -g holdfast /mnt/app/key.pem /etc/holdfast/client-key.pem`;
const IS_READY = `exec 3<>/dev/tcp/127.0.0.1/2381
  printf 'GET /readyz HTTP/1.1\\r\\nHost: localhost\\r\\nConnection: close\\r\\n\\r\\n' >&3
  grep -q '^HTTP/1.1 200' <&3`;

function property(host: Machine, name: string, unit = "holdfast"): Promise<string> {
  return host.sh(`systemctl show --value --property=${name} ${unit}`);
}

function waitFor(host: Machine, name: string, value: string, unit = "holdfast"): Promise<string> {
  return host.eventually(`[ "$(systemctl show --value --property=${name} ${unit})" = ${value} ]`);
}

/** Asserts that this host's own member serves the key that the manual's commands wrote. */
async function assertServes(host: Machine): Promise<void> {
  await host.eventually(IS_READY);
  const read = `ETCDCTL_ENDPOINTS=https://${host.address}:2379 holdfast ctl get greeting`;
  assert.equal(await host.eventually(AS_CLIENT + read), "greeting\nhello");
}

test("install.md: this test covers every shipped systemd unit", () => {
  const units = readdirSync(join(ROOT, "deploy/systemd")).filter((name) => !name.endsWith(".env"));
  assert.deepEqual(units.sort(), [
    "holdfast-etcd-alias",
    "holdfast-guard@.service",
    "holdfast-subnet.service",
    "holdfast.service",
  ]);
});

test("install.md: its commands name this version's files exactly, with no wildcard that could match older ones", () => {
  const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  for (const section of ["Debian package", "Archive", "npm package"]) {
    const [commands = ""] = commandsOf(section);
    assert.equal(/holdfast[-_]([\d.]*\d)/.exec(commands)?.[1], version, section);
    assert.doesNotMatch(commands, /\*/, section);
  }
});

test("servers.md: it installs the package as install.md does", () => {
  assert.deepEqual(commandsOf("Install", START_PAGE), commandsOf("Debian package"));
});

test("install.md: the trial member does not use the unit's data directory", () => {
  assert.doesNotMatch(commandsOf("Start a member").join(""), /\/var\/lib\/holdfast/);
});

describe("install.md under systemd", { skip }, () => {
  let hosts: [Machine, Machine, Machine];
  const onEach = <T>(action: (host: Machine) => Promise<T>): Promise<T[]> =>
    Promise.all(hosts.map(action));

  let hasFailed = false;
  /** After one failure the later steps would only wait for their deadlines. */
  function step(name: string, body: () => Promise<void>): void {
    test(name, async () => {
      assert.ok(!hasFailed, "an earlier step failed");
      hasFailed = true;
      await body();
      hasFailed = false;
    });
  }

  before(async () => {
    const shared = temporaryDirectory("shared");
    cpSync(await buildRelease("--arch", "x64"), join(shared, "release"), { recursive: true });
    const network = new IsolatedNetwork();
    hosts = [1, 2, 3].map((number) => new Machine(network, number, shared)) as typeof hosts;
    for (const host of hosts) await host.boot();
  });
  after(() => {
    for (const host of hosts ?? []) host.dispose();
  });

  step(
    "install: Debian package or archive → the command works, and nothing is started",
    async () => {
      await onEach(async (host) => {
        assert.notEqual((await host.attempt("command -v node npm")).code, 0);
        const section = host === hosts[2] ? "Archive" : "Debian package";
        for (const commands of commandsOf(section)) await host.sh(`cd /mnt/release\n${commands}`);
        assert.match(await host.sh("holdfast --version"), /Node\.js v26/);
        assert.equal(await property(host, "ActiveState"), "inactive");
        assert.equal(await property(host, "UnitFileState"), "disabled");
        await host.sh(`for unit in holdfast holdfast-subnet holdfast-guard@job; do
        for page in $(systemctl show --value -p Documentation $unit); do ls "\${page#file://}"; done
      done`);
      });
      assert.equal(await hosts[0].sh("dpkg --verify holdfast"), "");
    },
  );

  step(
    "holdfast.service: no secret yet → the start fails, and the log names the file",
    async () => {
      await hosts[0].sh("systemctl start --no-block holdfast");
      await hosts[0].eventually("journalctl -u holdfast | grep -F /etc/holdfast/cluster.secret");
      await hosts[0].sh("systemctl stop holdfast; test ! -e /etc/holdfast/cluster.secret");
      // Resets NRestarts. It fails if systemd has already forgotten the stopped unit.
      await hosts[0].attempt("systemctl reset-failed holdfast");
    },
  );

  step("holdfast.service: one secret, then a start on each host → a cluster serves", async () => {
    await hosts[0].sh(`cd /mnt\n${commandsOf("Create the cluster secret", START_PAGE).join("")}`);
    for (const host of hosts) {
      await host.sh("cp -p /mnt/cluster.secret .");
      await host.sh(commandsOf("Start the fleet", START_PAGE).join(""));
    }
    await onEach((host) => host.eventually(IS_READY));
    const printed = await hosts[0].sh(CHECK);
    assert.equal(printed.match(/started \| +h[123] /g)?.length, 3, printed);
    await onEach(assertServes);
    const read = await hosts[0].sh(
      `cd /mnt\n${commandsOf("Connect a client", START_PAGE).join("")}`,
    );
    assert.match(read, /^greeting\nhello$/m);
    const status = await hosts[0].sh(`cat /proc/${await property(hosts[0], "MainPID")}/status`);
    assert.match(status, /^Seccomp:\t2$/m);
    assert.equal(await hosts[0].sh("stat -c '%U %a' /var/lib/holdfast"), "holdfast 700");
  });

  step(
    "holdfast.service: snapshot, defragmentation and password hashing → allowed by the sandbox",
    async () => {
      await hosts[0].sh(`${AS_CLIENT}
      holdfast ctl --command-timeout=60s defrag
      holdfast ctl --command-timeout=60s user add alice:secret
      ETCDCTL_ENDPOINTS=https://127.0.0.1:2379 holdfast ctl snapshot save /root/snapshot.db
      /opt/holdfast/bin/etcdutl snapshot status /root/snapshot.db`);
      assert.deepEqual(await onEach((host) => property(host, "NRestarts")), ["0", "0", "0"]);
    },
  );

  step(
    "holdfast.service: a new archive is linked, then fleet restart → it runs under the same PID",
    async () => {
      const host = hosts[2];
      const pid = await property(host, "MainPID");
      await host.sh(`cp -al /opt/holdfast/. /opt/holdfast-next; ln -sfT holdfast-next /opt/holdfast
      ${AS_CLIENT}holdfast ctl fleet restart`);
      assert.equal(await property(host, "MainPID"), pid);
      assert.equal(
        await host.sh(`readlink /proc/${pid}/exe`),
        "/opt/holdfast-next/runtime/bin/node",
      );
      await onEach(assertServes);
    },
  );

  step("holdfast.service: the process hangs → the watchdog restarts it, and only it", async () => {
    await hosts[1].sh("systemctl kill --kill-whom=main --signal=STOP holdfast");
    await waitFor(hosts[1], "NRestarts", "1");
    await hosts[1].eventually("journalctl -u holdfast | grep -F 'Watchdog timeout'");
    await assertServes(hosts[1]);
    assert.deepEqual(await onEach((host) => property(host, "NRestarts")), ["0", "1", "0"]);
  });

  step(
    "holdfast.service: stopped as etcd.service → a clean exit; an invalid variable or flag → stays down",
    async () => {
      const host = hosts[1];
      await host.sh("systemctl stop etcd");
      assert.equal(await property(host, "Result"), "success");
      await host.sh("echo ETCD_QUOTA_BACKEND_BYTES=8GB >>/etc/holdfast/holdfast.env");
      assert.notEqual((await host.attempt("systemctl start holdfast")).code, 0);
      assert.equal(await property(host, "ActiveState"), "failed");
      await host.sh("sed -i '$d' /etc/holdfast/holdfast.env");
      await host.sh(`mkdir -p /run/systemd/system/holdfast.service.d; cd "$_"
      printf '[Service]\\nExecStart=\\nExecStart=/opt/holdfast/bin/holdfast agent --typo\\n' >typo.conf
      systemctl daemon-reload`);
      assert.notEqual((await host.attempt("systemctl start holdfast")).code, 0);
      assert.equal(await property(host, "ExecMainStatus"), "2");
      assert.equal(await property(host, "ActiveState"), "failed");
    },
  );

  step("holdfast.service: a reboot, and a power cut → back with its data", async () => {
    await hosts[1].powerOff();
    hosts[2].dispose();
    for (const host of hosts.slice(1)) await host.boot();
    await onEach(assertServes);
  });

  step("holdfast-subnet.service: on two hosts → each routes to the other's subnet", async () => {
    const pair = [hosts[0], hosts[2]] as const;
    await hosts[0].sh(`set -a; . /etc/holdfast/holdfast-subnet.env; set +a
      ${COPY_CLIENT_FILES}
      holdfast subnet init --network 10.244.0.0/16 --no-grace`);
    const subnets: string[] = [];
    for (const host of pair) {
      await host.sh(`${COPY_CLIENT_FILES}
        systemctl enable --now holdfast-subnet`);
      const written = await host.sh("cat /run/flannel/subnet.env");
      subnets.push(/^FLANNEL_SUBNET=(10\.244\.\d+)\.1\/24$/m.exec(written)?.[1] ?? "none");
      assert.match(await host.sh("nft list ruleset"), /masquerade/);
    }
    await pair[0].eventually(`ip route show ${subnets[1]}.0/24 | grep .`);
    await pair[1].eventually(`ip route show ${subnets[0]}.0/24 | grep .`);
    await pair[0].sh(`systemctl stop holdfast-subnet; test -f /run/flannel/subnet.env
      systemctl start holdfast-subnet; grep -F ${subnets[0]}.1/24 /run/flannel/subnet.env`);
  });

  step("holdfast-guard@.service: the key changes → the job stops and starts with it", async () => {
    const [host] = hosts;
    const setPrimary = (value: string) => host.sh(`${AS_CLIENT}holdfast ctl put /primary ${value}`);
    const isJobRunning = "grep -qsa '^sleep.infinity' /proc/[0-9]*/cmdline";
    const jobs = "systemd-cgls --unit holdfast-guard@job.service --no-pager --full";
    await setPrimary("dc1");
    await host.sh(`printf '#!/bin/sh\\nexec sleep infinity\\n' >/usr/local/bin/replicate
      chmod +x /usr/local/bin/replicate
      cp /opt/holdfast/deploy/systemd/holdfast-guard.env /etc/holdfast/guard/job.env
      systemctl enable --now holdfast-guard@job`);
    await host.eventually(`${jobs} | grep 'sleep infinity'`);
    await setPrimary("dc2");
    await host.eventually(`! ${isJobRunning}`);
    await setPrimary("dc1");
    await host.eventually(isJobRunning);
    await host.sh(`systemctl stop holdfast-guard@job; ! ${isJobRunning}`);
    assert.equal(await property(host, "Result", "holdfast-guard@job"), "success");
    await host.sh("systemctl start holdfast-guard@job");
  });

  step("Debian package: upgraded → its units restart; data and configuration stay", async () => {
    const [host] = hosts;
    const units = ["holdfast", "holdfast-subnet", "holdfast-guard@job"];
    const pids = () => Promise.all(units.map((unit) => property(host, "MainPID", unit)));
    const before = await pids();
    await host.sh(`echo '# edited' >>/etc/holdfast/holdfast.env
      dpkg-deb --raw-extract /mnt/release/*_amd64.deb next
      sed -i 's/^Version: .*/&+1/' next/DEBIAN/control
      dpkg-deb -Znone --build next next.deb
      apt-get install --yes ./next.deb
      grep -x '# edited' /etc/holdfast/holdfast.env`);
    for (const unit of units) await waitFor(host, "ActiveState", "active", unit);
    for (const pid of await pids()) assert.ok(!before.includes(pid), pid);
    await assertServes(host);
  });

  step("Debian package: purged and installed again → the data was kept", async () => {
    const [host] = hosts;
    const members = () => hosts[1].sh(`${AS_CLIENT}holdfast ctl member list`);
    const before = await members();
    await host.sh("apt-get purge --yes holdfast");
    assert.equal(await host.sh("systemctl list-units --state=active --no-legend 'holdfast*'"), "");
    const left =
      "test ! -e /opt/holdfast; find /etc/systemd /usr -name '*holdfast*' -o -name etcd.service";
    assert.equal(await host.sh(left), "");
    await host.sh("test -d /var/lib/holdfast/member; test -f /etc/holdfast/cluster.secret");
    await host.sh(`cd /mnt/release\n${commandsOf("Debian package").join("")}`);
    await host.sh(commandsOf("Start the fleet", START_PAGE).join(""));
    await assertServes(host);
    assert.equal(await members(), before);
  });

  step("holdfast.service: without the agent → a static cluster serves", async () => {
    await onEach((host) => host.sh("systemctl stop 'holdfast*'; rm -r /var/lib/holdfast"));
    const commands = commandsOf("Under systemd", "docs/operating/cluster.md").join("");
    await onEach((host) => {
      const own = `name=${host.name.replace("h", "m")} address=${host.address}`;
      return host.sh(commands.replace("name=m1 address=10.0.0.1", own));
    });
    const printed = await hosts[0].sh(CHECK);
    assert.equal(printed.match(/started \| +m[123] /g)?.length, 3, printed);
    await onEach(assertServes);
  });
});
