/** Hosts that change, are cloned or drop packets, on a real kernel inside network namespaces. */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { describe, test, type TestContext } from "node:test";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Lab, type LabHost, labMissing, STORE_ADDRESS } from "./lab.ts";

const VXLAN = { Network: "10.255.0.0/16", Backend: { Type: "vxlan" } };
const DUAL = { ...VXLAN, EnableIPv6: true, IPv6Network: "fc00::/48" };
const skip = labMissing() || SKIP_UNLESS_LONG;

async function network(
  t: TestContext,
  config: object,
  count: number,
): Promise<[Lab, LabHost, LabHost, LabHost]> {
  const lab = new Lab("holdfast", ["--grace-period=0s", "--watchdog"]);
  t.after(() => lab.close());
  await lab.startStore();
  await lab.configure(config);
  const hosts = Array.from({ length: count }, () => lab.addHost().start());
  await Promise.all(hosts.map((host) => host.ready()));
  return [lab, ...(hosts as [LabHost, LabHost, LabHost])];
}

function responds(lab: Lab, host: LabHost, pattern: RegExp, path = "/"): Promise<void> {
  return lab.until(`${host.address} responds with ${pattern}`, async () =>
    pattern.test(await host.space.http(10_007, path)),
  );
}

describe("subnet hosts", { skip }, () => {
  for (const Type of ["vxlan", "host-gw"]) {
    test(`${Type}: each kind of change to the host's interface → the same subnet, and packets flow again`, async (t) => {
      const [lab, a, b] = await network(t, { ...DUAL, Backend: { Type } }, 2);
      const { subnet } = a;
      const [from, to] = [await b.addContainer(), await a.addContainer()];
      const step = async (script: string, published: string): Promise<void> => {
        a.space.sh(script);
        await lab.until(`the lease has ${published} after: ${script}`, async () => {
          const lease = (await lab.network()).leases.find((one) => one.subnet === subnet);
          return `${lease?.publicIP} ${lease?.publicIPv6}` === published;
        });
        for (const address of to.addresses) {
          await lab.until(`packets flow after: ${script}`, () => from.space.reaches(address));
        }
        await responds(lab, a, /^200/);
      };
      const route = `ip route replace default via ${STORE_ADDRESS}`;
      await step(
        "ip address add 169.254.7.7/16 dev eth0 scope link; ip address add 192.168.0.200/32 dev eth0",
        "192.168.0.1 fd00::1",
      );
      await step(
        `ip -4 address flush dev eth0; ip address add 192.168.0.77/24 dev eth0 valid_lft 999 preferred_lft 999; ${route}`,
        "192.168.0.77 fd00::1",
      );
      await step(
        "ip address add fd00::77/64 dev eth0 nodad; ip address change fd00::1/64 dev eth0 preferred_lft 0",
        "192.168.0.77 fd00::77",
      );
      a.space.sh("ip link set eth0 down");
      await responds(lab, a, /^503 interface-unusable/);
      await step(
        `ip link set eth0 name lan0; ip link set lan0 up; ip address add fd00::78/64 dev lan0 nodad; ${route}`,
        "192.168.0.77 fd00::78",
      );
      // The interface is deleted and recreated, as when a VPN restarts, with a multipath route.
      a.space.sh("ip link del lan0");
      lab.switch.sh(
        `ip link add name port9 master br0 up type veth peer name eth1 netns ${a.space.name}`,
      );
      await step(
        `ip link set eth1 up; ip address add 192.168.0.79/24 dev eth1; ip address add fd00::79/64 dev eth1 nodad
        ip route add default nexthop via ${STORE_ADDRESS} nexthop via 192.168.0.253`,
        "192.168.0.79 fd00::79",
      );
      a.space.sh("ip link set eth1 mtu 1400");
      await lab.until(
        "subnet.env has the MTU",
        () => a.env.MTU === (Type === "vxlan" ? "1330" : "1400"),
      );
      await a.logged("have an MTU above");
      assert.equal(a.subnet, subnet);
    });
  }

  test("interface: another program changes the VXLAN device's MAC address → the lease is updated", async (t) => {
    const [lab, a, b] = await network(t, VXLAN, 2);
    const [from, to] = [await b.addContainer(), await a.addContainer()];
    a.space.sh("ip link set flannel.1 address 02:11:22:33:44:55");
    await lab.until(
      "the lease has it",
      async () => (await lab.leaseOf(a))?.vtepMAC === "02:11:22:33:44:55",
    );
    await lab.until("packets flow", () => from.space.reaches(to.address));
  });

  test("a cloned host starts while the original's agent is stopped → the clone gets its own subnet, and no packet is lost", async (t) => {
    const [lab, a, b] = await network(t, VXLAN, 2);
    await lab.connect(a, b);
    await a.agent?.end("SIGTERM");
    const before = await lab.leaseOf(a);
    const clone = lab.addHost();
    cpSync(join(a.directory, "state", "state.json"), join(clone.directory, "state", "state.json"));
    await clone.start().ready();
    await lab.connect(clone, b);
    assert.deepEqual({ ...(await lab.leaseOf(a)), ttlSeconds: 0 }, { ...before, ttlSeconds: 0 });
    assert.notEqual((await lab.leaseOf(clone))?.vtepMAC, before?.vtepMAC);
    await lab.assertLossless();
  });

  test("a firewall, then an MTU black hole → that host alone is unhealthy", async (t) => {
    const [lab, a, b, c] = await network(t, VXLAN, 3);
    const rule = "INPUT -p udp --dport 8472 -j DROP";
    a.space.sh(`iptables -A ${rule}`);
    await responds(lab, a, /^503 overlay-unreachable: .*firewalls/);
    a.space.sh(`iptables -D ${rule}`);
    await responds(lab, a, /^200/);
    lab.switch.sh("ip link set br0 mtu 1300; ip link set port1 mtu 1300");
    await responds(lab, a, /^503 overlay-unreachable: .*not those of 1450 bytes/);
    for (const host of [b, c]) {
      await responds(lab, host, /problems_total\{reason="overlay-unreachable"\} 0/, "/metrics");
    }
  });

  test("host-gw with Docker's masquerade rule on some hosts → every probe passes", async (t) => {
    const [lab, a, b] = await network(t, { ...VXLAN, Backend: { Type: "host-gw" } }, 3);
    for (const { space, subnet } of [a, b]) {
      space.sh(`iptables -t nat -A POSTROUTING -s ${subnet} ! -o cni0 -j MASQUERADE`);
    }
    for (const host of lab.hosts) await host.addContainer();
    const passing = /problem\{reason="peer-unreachable"\} 0/;
    for (const host of lab.hosts) {
      await responds(lab, host, /result="ok"\} ([4-9]|\d\d)/, "/metrics");
      await responds(lab, host, passing, "/metrics");
    }
  });

  test("DirectRouting, and the default route has an IPv6 gateway → VXLAN to a distant host", async (t) => {
    const [lab, a] = await network(
      t,
      { ...VXLAN, Backend: { Type: "vxlan", DirectRouting: true } },
      1,
    );
    a.space.sh("ip -4 route replace 0.0.0.0/0 via inet6 fe80::1 dev eth0");
    await a.agent?.end("SIGTERM");
    await a.start().ready();
    const BackendData = { VNI: 1, VtepMAC: "02:00:00:00:00:99" };
    await lab.client.kv.put(
      "/coreos.com/network/subnets/10.255.0.0-24",
      JSON.stringify({ PublicIP: "198.51.100.9", BackendType: "vxlan", BackendData }),
    );
    await lab.until("the route leads to the VXLAN device", () =>
      a.space.sh("ip route show 10.255.0.0/24").includes("flannel.1"),
    );
  });

  test("stateful firewalls close the probe's port on every host → probes still pass", async (t) => {
    const lab = new Lab("holdfast", ["--grace-period=0s", "--watchdog"]);
    t.after(() => lab.close());
    await lab.startStore();
    await lab.configure(VXLAN);
    for (const host of [lab.addHost(), lab.addHost(), lab.addHost()]) {
      host.space.sh(`iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT
        iptables -A INPUT -i flannel.1 -j DROP`);
      host.start();
    }
    for (const host of lab.hosts) {
      await responds(
        lab,
        host,
        /result="ok"\} [4-9][^]*problems_total\{reason="overlay-unreachable"\} 0/,
        "/metrics",
      );
    }
  });
});
