/** migration.md, followed literally beside Debian's etcd-server. The tests build on each other. */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { temporaryDirectory } from "../../support/harness/process.ts";
import { Machine } from "./machine.ts";
import { buildRelease, commandsOf } from "./manual.ts";
import { must, skipWithout } from "./root-file-system.ts";
import { IsolatedNetwork } from "./sandbox.ts";

const skip = skipWithout({
  debootstrap: "debootstrap",
  "systemd-nspawn": "systemd-container",
  ip: "iproute2",
  "apt-get": "apt",
});

const PAGE = "docs/operating/migration.md";
const INSTALL_ETCD = "dpkg --install /mnt/etcd-server_*.deb";

describe("beside Debian's etcd-server", { skip }, () => {
  let host: Machine;
  const property = (name: string, unit: string) =>
    host.sh(`systemctl show --value --property=${name} ${unit}`);
  const migrate = () => host.sh(commandsOf("If a package installed etcd", PAGE).join(""));

  async function assertServedBy(unit: string): Promise<void> {
    assert.equal(await property("ActiveState", unit), "active");
    assert.equal(await host.eventually("holdfast ctl get greeting --print-value-only"), "hello");
  }

  async function assertUndisturbedBy(script: string): Promise<void> {
    const pid = await property("MainPID", "holdfast");
    await host.sh(script);
    assert.equal(await property("MainPID", "holdfast"), pid, script);
    await assertServedBy("holdfast");
  }

  before(async () => {
    const shared = temporaryDirectory("shared");
    const release = await buildRelease("--arch", "x64", "--format", "deb");
    cpSync(release, join(shared, "release"), { recursive: true });
    must("env", "-C", shared, "apt-get", "download", "etcd-server");
    host = new Machine(new IsolatedNetwork(), 1, shared);
    await host.boot();
    await host.sh("echo 127.0.0.1 localhost >>/etc/hosts");
    await host.sh(`${INSTALL_ETCD}; cd /mnt/release\n${commandsOf("Debian package").join("")}`);
    await host.sh("systemctl status etcd");
    await host.eventually("holdfast ctl put greeting hello");
  });
  after(() => host?.dispose());

  test("migration.md: migrating from etcd to Holdfast and back → each program serves the data from its own systemd unit", async () => {
    await migrate();
    await assertServedBy("holdfast");
    await host.sh(commandsOf("Go back to etcd", PAGE).join(""));
    await assertServedBy("etcd");
    assert.equal(await property("Id", "etcd"), "etcd.service");
  });

  test("migration.md: etcd-server is upgraded, then purged → Holdfast runs on, with its data", async () => {
    await migrate();
    await assertUndisturbedBy(INSTALL_ETCD);
    await assertUndisturbedBy("apt-get purge --yes etcd-server");
    await assertUndisturbedBy("systemctl unmask etcd");
    await host.powerOff();
    await host.boot();
    await host.sh("systemctl restart etcd");
    await assertUndisturbedBy("systemctl daemon-reload");
    assert.equal(await property("Id", "etcd"), "holdfast.service");
  });

  test("etcd.service alias: etcd-server is installed, upgraded and removed with its unit unmasked → Holdfast keeps running", async () => {
    await assertUndisturbedBy(INSTALL_ETCD);
    assert.equal(await property("Id", "etcd"), "etcd.service");
    await assertUndisturbedBy(`systemctl disable --now etcd; systemctl reenable holdfast
      ${INSTALL_ETCD}`);
    await assertUndisturbedBy("apt-get remove --yes etcd-server");
    assert.equal(await property("Names", "holdfast"), "holdfast.service");
    await host.sh("systemctl stop holdfast; systemctl daemon-reload; systemctl start etcd");
    assert.equal(await property("Id", "etcd"), "holdfast.service");
    await assertUndisturbedBy(INSTALL_ETCD);
    await assertUndisturbedBy("apt-get purge --yes etcd-server");
  });

  test("etcd.service alias: etcd's drop-ins remain, or holdfast.service is disabled → the alias is not created", async () => {
    const dropIns = "/etc/systemd/system/etcd.service.d";
    await host.sh(`systemctl stop holdfast; mkdir ${dropIns}; systemctl daemon-reload`);
    assert.equal(await property("Names", "holdfast"), "holdfast.service");
    await host.sh(`rmdir ${dropIns}; systemctl disable holdfast`);
    assert.equal(await property("Names", "holdfast"), "holdfast.service");
  });
});
