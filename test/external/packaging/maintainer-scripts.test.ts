/** The Debian package's scripts under a real systemd, with waiting and masked units. */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { ROOT, temporaryDirectory } from "../../support/harness/process.ts";
import { Machine } from "./machine.ts";
import { skipWithout } from "./root-file-system.ts";
import { IsolatedNetwork } from "./sandbox.ts";

const skip = skipWithout({
  debootstrap: "debootstrap",
  "systemd-nspawn": "systemd-container",
  ip: "iproute2",
});

/** The real units, with a stand-in program that reports ready only if /opt/ready exists. */
const UNPACK = `cp /mnt/systemd/*.service /usr/lib/systemd/system/
  mkdir -p /opt/holdfast/bin /etc/holdfast/guard /etc/systemd/system/service.d
  touch /etc/holdfast/{holdfast,holdfast-subnet,guard/job}.env
  printf '[Service]\\nNotifyAccess=all\\nWatchdogSec=0\\n' >/etc/systemd/system/service.d/stand-in.conf
  printf '#!/bin/sh\\n[ -e /opt/ready ] && systemd-notify --ready\\nexec sleep infinity\\n' >/opt/holdfast/bin/holdfast
  chmod +x /opt/holdfast/bin/holdfast
  install -D /bin/true /opt/holdfast/runtime/bin/node`;

describe("Debian maintainer scripts", { skip }, () => {
  let host: Machine;
  const script = (call: string) => host.sh(`sh /mnt/debian/${call} 2>&1`);
  const property = (name: string, unit: string) =>
    host.sh(`systemctl show --value --property=${name} ${unit}`);

  before(async () => {
    const shared = temporaryDirectory("shared");
    cpSync(join(ROOT, "tools/package/debian"), join(shared, "debian"), { recursive: true });
    cpSync(join(ROOT, "deploy/systemd"), join(shared, "systemd"), { recursive: true });
    host = new Machine(new IsolatedNetwork(), 1, shared);
    await host.boot();
    await host.sh(UNPACK);
    await script("postinst configure ''");
  });
  after(() => host?.dispose());

  test("postinst: an upgrade while no unit runs, one of them masked → silent, and nothing starts", async () => {
    await host.sh("systemctl enable holdfast; systemctl mask holdfast-subnet");
    assert.equal(await script("postinst configure 0.3.0"), "");
    assert.equal(await property("ActiveState", "holdfast"), "inactive");
  });

  test("postinst: an upgrade while units wait to become ready → they restart", async () => {
    const units = ["holdfast", "holdfast-guard@job"];
    await host.sh(`systemctl enable --now --no-block ${units.join(" ")}`);
    await host.eventually(`[ "$(grep -la '^sleep.infinity' /proc/[0-9]*/cmdline | wc -l)" = 2 ]`);
    await host.sh("touch /opt/ready");
    assert.equal(await script("postinst configure 0.3.0"), "");
    for (const unit of units) assert.equal(await property("ActiveState", unit), "active", unit);
  });

  test("postinst: an upgrade while a disabled unit runs → it restarts", async () => {
    await host.sh("touch /opt/ready; systemctl disable holdfast; systemctl restart holdfast");
    const pid = await property("MainPID", "holdfast");
    await script("postinst configure 0.3.0");
    assert.equal(await property("ActiveState", "holdfast"), "active");
    assert.notEqual(await property("MainPID", "holdfast"), pid);
  });

  test("prerm: called twice, with a masked unit → nothing runs, and its links are gone", async () => {
    await host.sh("systemctl enable holdfast; systemctl mask holdfast");
    await script("prerm remove");
    await script("prerm remove");
    const running = "systemctl list-units --no-legend --state=active,activating 'holdfast*'";
    assert.equal(await host.sh(running), "");
    assert.equal(await host.sh("find /etc/systemd -lname '*/holdfast*'"), "");
  });

  test("postinst: holdfast.env is created at the first installation only, and a purge deletes it", async () => {
    const env = "/etc/holdfast/holdfast.env";
    await host.sh(`mkdir -p /opt/holdfast/deploy; cp -r /mnt/systemd /opt/holdfast/deploy/
      echo ETCD_CERT_FILE=/ours.pem >${env}`);
    for (const version of ["0.3.0", "''"]) await script(`postinst configure ${version}`);
    assert.equal(await host.sh(`cat ${env}`), "ETCD_CERT_FILE=/ours.pem");
    await script("postrm purge");
    await host.sh(`test ! -e ${env}`);
    await script("postinst configure ''");
    await host.sh(`cmp ${env} /mnt/systemd/holdfast.env`);
  });

  test("postrm: systemd does not answer → a warning, and the removal goes on", async () => {
    const printed = await host.sh(`mkdir broken; ln -s /bin/false broken/systemctl
      PATH=$PWD/broken:$PATH sh /mnt/debian/postrm remove 2>&1`);
    assert.match(printed, /run: systemctl daemon-reload/);
  });
});
