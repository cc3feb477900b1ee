/** The commands of docs/operating/patroni.md, on hosts in namespaces. Long suite only. */
import assert from "node:assert/strict";
import { existsSync, globSync } from "node:fs";
import { test } from "node:test";
import { type Host, hostNetwork } from "../../support/harness/hosts.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { namespacesMissing } from "../../support/harness/network.ts";
import { commandsUnder } from "../../support/harness/pages.ts";
import { startTlsFleet } from "../../support/harness/tls-fleet.ts";

const UNIT = "/lib/systemd/system/patroni.service";

/** These hosts have no systemd. This starts the command of Debian's unit as the unit's user. */
const SYSTEMCTL = `
case "$*" in
  "disable --now postgresql") ;;
  "enable --now patroni")
    install -d -o postgres /run/postgresql
    setting() { sed -n "s/^$1=//p" ${UNIT}; }
    env -C / runuser -u $(setting User) -- $(setting ExecStart) </dev/null >patroni.log 2>&1 & ;;
  *) exit 1 ;;
esac`;

function whySkipped(): string | false {
  if (SKIP_UNLESS_LONG) return SKIP_UNLESS_LONG;
  const isInstalled = existsSync(UNIT) && globSync("/usr/lib/postgresql/*/bin/initdb").length > 0;
  return isInstalled ? namespacesMissing() : "patroni or postgresql is not installed";
}

function page(heading: string): string {
  return commandsUnder("docs/operating/patroni.md", heading);
}

function psql(query: string): string {
  return `env -C / runuser -u postgres -- psql -h /run/postgresql -p 5432 -Atc '${query}'`;
}

test("Patroni page: its commands → a primary that survives the loss of a Holdfast host, and a failover", {
  skip: whySkipped(),
}, async (t) => {
  const boot = await hostNetwork(t);
  const fleet = await startTlsFleet(boot);
  const startNode = async (number: number, role: string): Promise<Host> => {
    const host = await boot(number);
    await fleet.equip(host);
    await host.install("systemctl", SYSTEMCTL);
    await host.sh(page("Issue Patroni's certificate"));
    await host.sh(`address=${host.address} password=secret\n${page("Configure Patroni")}`);
    await host.until(`tail patroni.log; curl -fsS http://${host.address}:8008/${role}`);
    return host;
  };
  const first = await startNode(11, "primary");
  const second = await startNode(12, "replica");
  assert.match(await first.sh(page("Check it")), /host11 .* Leader .*\n.*host12 .* Replica /);

  await fleet.crashLeader();
  // The leader key is renewed twice more, so Patroni has found another member.
  await first.sh(": >patroni.log");
  await first.until(
    `tail patroni.log; [ $(grep -c 'the leader with the lock' patroni.log) -ge 3 ]`,
  );
  assert.doesNotMatch(await first.sh("cat patroni.log"), /demot/i);
  await first.sh(psql("create table t as select 42 as answer"));
  await second.until(psql("select answer from t"));

  await first.crash();
  await second.until(`tail patroni.log; ${psql("insert into t values (43)")}`);
  assert.equal(await second.sh(psql("select sum(answer) from t")), "85");
});
