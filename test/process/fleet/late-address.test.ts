/** Agents that derive their address, on hosts whose network is not complete when they start. */
import { test } from "node:test";
import { hostNetwork } from "../../support/harness/hosts.ts";
import { namespacesMissing } from "../../support/harness/network.ts";
import { holdfastCommand } from "../../support/harness/process.ts";

test("fleet: the hosts start with another interface, and get their addresses later → they serve at those", {
  skip: namespacesMissing(),
}, async (t) => {
  const startHost = await hostNetwork(t);
  const hosts = [await startHost(1), await startHost(2)];
  const { program, args } = holdfastCommand();
  const join = hosts.map(({ address }) => `http://${address}`).join();
  for (const [at, host] of hosts.entries()) {
    const other = `192.0.2.${at + 1}`;
    await host.install("holdfast", `exec ${program} ${args.join(" ")} "$@"`);
    await host.sh(`ip address delete ${host.address}/24 dev eth0
      ip link add other up type veth peer name unplugged; ip link set unplugged up
      ip address add ${other}/24 dev other; ip route add default via 192.0.2.254`);
    const fleet = `--join ${join} --bootstrap-expect 2 --size 2 --host-id host${at}`;
    await host.start("agent", `holdfast agent --data-dir data ${fleet}`);
    await host.until(`ss -ltn | grep ${other}:2380`);
  }
  for (const host of hosts) await host.sh(`ip address add ${host.address}/24 dev eth0`);
  for (const { address } of hosts) {
    await hosts[0].until(`holdfast ctl --endpoints ${address}:2379 put k v`);
  }
});
