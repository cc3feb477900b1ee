/**
 * The commands of docs/start/servers.md start a fleet on hosts in namespaces, and those of
 * docs/operating/recovery.md bring it back from its backups. Long suite only.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Host, hostNetwork } from "../../support/harness/hosts.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { namespacesMissing } from "../../support/harness/network.ts";
import { commandsOf, START_PAGE } from "../../external/packaging/manual.ts";
import { holdfastCommand, ROOT, temporaryDirectory } from "../../support/harness/process.ts";

const RESTORE_PAGE = "docs/operating/recovery.md";
const LOSE_DATA = `systemctl stop holdfast
  find /var/lib/holdfast -mindepth 1 -delete`;
const IS_READY = "curl -fsS http://127.0.0.1:2381/readyz";

/** These hosts have no systemd. test/external/packaging/systemd.test.ts runs the unit itself. */
const SYSTEMCTL = `
case "$*" in
  "enable --now holdfast" | "start holdfast")
    set -a; . /etc/holdfast/holdfast.env
    holdfast agent </dev/null >>agent.log 2>&1 &
    echo $! >agent.pid ;;
  "stop holdfast")
    kill $(cat agent.pid)
    while grep -qs . /proc/$(cat agent.pid)/cmdline; do sleep 0.1; done ;;
  *) exit 1 ;;
esac`;

const CHECK = commandsOf("Check the cluster", START_PAGE).join("");
const AS_CLIENT = CHECK.match(/^export .*\n/gm)?.join("") ?? "";

/** Does what the package does, and turns on backups. */
async function install(host: Host, backups: string): Promise<void> {
  const { program, args } = holdfastCommand();
  await host.install("holdfast", `exec ${program} ${args.join(" ")} "$@"`);
  await host.install("systemctl", SYSTEMCTL);
  await host.sh(`id holdfast || useradd --system holdfast
    rm -rf /var/lib/holdfast /etc/holdfast
    mkdir /var/lib/holdfast /etc/holdfast
    { cat ${ROOT}/deploy/systemd/holdfast.env
      echo ETCD_HOST_ID=${host.address}
      echo ETCD_BACKUP_LOCATION=${backups}
      echo ETCD_BACKUP_LOG_PERIOD=1s
    } >/etc/holdfast/holdfast.env`);
}

test("fleet pages: start on three hosts, then restore the newest state and an earlier one", {
  skip: SKIP_UNLESS_LONG || namespacesMissing(),
}, async (t) => {
  const boot = await hostNetwork(t);
  const backups = temporaryDirectory("backups");
  const first = await boot(1);
  const hosts = [first, await boot(2), await boot(3)];
  const onEach = (script: string) => Promise.all(hosts.map((host) => host.sh(script)));
  const ready = () => Promise.all(hosts.map((host) => host.until(IS_READY)));
  const greeting = () => first.sh(`${AS_CLIENT}holdfast ctl get greeting --print-value-only`);
  const start = commandsOf("Restore unattended", RESTORE_PAGE).join("");

  for (const host of hosts) await install(host, backups);
  await first.sh(commandsOf("Create the cluster secret", START_PAGE).join(""));
  for (const host of hosts.slice(1)) await host.sh(`cp -p ${first.directory}/cluster.secret .`);
  await onEach(commandsOf("Start the fleet", START_PAGE).join(""));
  await ready();
  assert.match(await first.sh(CHECK), /^cluster is healthy$.*^OK$/ms);
  await first.until(`${AS_CLIENT}holdfast health --strict`);
  const connected = await first.sh(commandsOf("Connect a client", START_PAGE).join(""));
  assert.match(connected, /^greeting\nhello$/m);

  const verify = `holdfast utl backup verify --from ${backups}`;
  await first.until(`${verify} --to-revision 2`);
  await first.sh(`${AS_CLIENT}holdfast ctl put greeting later`);
  await first.until(`${verify} --to-revision 3`);
  await onEach(LOSE_DATA);
  await onEach(start.replace("s3://my-backups/prod", backups));
  await ready();
  assert.equal(await greeting(), "later");

  const restores = commandsOf("Restore a backup", RESTORE_PAGE).join("");
  const [toRevision] = /^.* --to-revision(?= \d+$)/m.exec(restores) ?? assert.fail(restores);
  await first.sh(`${toRevision} 2 --yes`);
  await ready();
  assert.equal(await greeting(), "hello");
});
