/** The backends, the firewall and the watchdog on a real kernel, inside network namespaces. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test, type TestContext } from "node:test";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { skipWithout } from "../../support/harness/programs.ts";
import { ENDPOINT, holdfast, Lab, type LabHost, labMissing, STORE_ADDRESS } from "./lab.ts";

const Network = "10.255.0.0/16";
const DUAL = { Network, EnableIPv6: true, IPv6Network: "fc00::/48" };
const HEALTHY = "200 The cell is healthy! The cell is configured with the correct subnet.\n";
const skip = labMissing();

async function twoHosts(
  t: TestContext,
  config: object,
  ...flags: string[]
): Promise<[Lab, LabHost, LabHost]> {
  const lab = new Lab("holdfast", ["--grace-period=0s", ...flags]);
  t.after(() => lab.close());
  const [a, b] = [lab.addHost().start(), lab.addHost().start()];
  await lab.startStore();
  await lab.configure(config);
  await Promise.all([a.ready(), b.ready()]);
  return [lab, a, b];
}

/** The switch has no route to the containers, so only masqueraded packets are answered. */
async function assertMasquerades(lab: Lab, host: LabHost, flush: string): Promise<void> {
  const leaves = async (): Promise<boolean | undefined> =>
    await host.container?.space.reaches(STORE_ADDRESS);
  await lab.until("a container reaches the outside", leaves);
  host.space.sh(flush);
  await host.logged("the firewall rules were changed or removed");
  await lab.until("the rules are back", leaves);
}

describe("subnet data path", { skip, concurrency: 2 }, () => {
  test("vxlan, dual stack, iptables: packets flow, and manual changes are reverted", async (t) => {
    const Backend = { Type: "vxlan", VNI: 7, Port: 4789, GBP: true };
    const flags = [
      "-ip-masq",
      "-ip-blackhole-route",
      "-iptables-resync=1",
      "-watchdog",
      "-healthz-port=8471",
    ];
    const [lab, a, b] = await twoHosts(t, { ...DUAL, Backend }, ...flags);
    a.space.sh("iptables -P FORWARD DROP; ip6tables -P FORWARD DROP");
    await lab.connect(a, b);
    assert.deepEqual([a.env.MTU, a.env.IPMASQ, a.env.IPV6_NETWORK], ["1430", "true", "fc00::/48"]);
    assert.match(a.space.sh("ip -d link show flannel.7"), /vxlan id 7 .*dstport 4789 .*gbp/);
    assert.match(a.space.sh("ip route"), new RegExp(`blackhole ${a.subnet}`));
    for (const address of b.container?.addresses ?? []) {
      await lab.until("a full-size packet passes", () =>
        a.container?.space.reaches(address, "-Mdo", "-s1382"),
      );
    }
    const rules = (): string => a.space.sh("iptables-save | grep -e '^-A'");
    const before = rules();
    const exempt = [...before.matchAll(/POSTRTG -s (\S+) -d (\S+) -j RETURN/g)].map((one) =>
      one.slice(1),
    );
    assert.deepEqual(
      exempt,
      [
        [a.subnet, Network],
        [Network, a.subnet],
      ],
      "transit is masqueraded",
    );
    await lab.until("a probe passes in both families", async () =>
      /probes_total\{result="ok"\} [1-9]/.test(await a.space.http(10_007, "/metrics")),
    );
    assert.equal(await a.agent?.end("SIGTERM"), 0);
    await a.start().ready();
    assert.equal(rules(), before);
    await lab.assertLossless();
    assert.match(await a.space.http(10_007, "/metrics"), /_total\{reason="routes-differ"\} 0/);

    await assertMasquerades(lab, a, "iptables -t nat -F");
    a.space.sh("ip link del flannel.7; ip route add 10.255.0.0/24 via 192.168.0.99");
    await lab.until("the device is back", () =>
      a.container?.space.reaches(b.container?.address ?? ""),
    );
    await lab.until(
      "the stray route is gone",
      () => !a.space.sh("ip route").includes("192.168.0.99"),
    );
    assert.equal(await a.space.http(10_007, "/"), HEALTHY);
    assert.equal(await a.space.http(8471, "/healthz"), "200 flanneld is running");
    assert.equal(await a.space.http(8471, "/readyz"), "200 flanneld is ready");
    assert.match(await a.space.http(8471, "/metrics"), /^flannel_watchdog_flanneldown 0$/m);

    const route = b.subnet ?? "";
    await b.agent?.end("SIGTERM");
    const released = await lab.switch.run(
      holdfast("subnet", "release", route, `--etcd-endpoints=${ENDPOINT}`),
    );
    assert.equal(released.code, 0, released.stderr);
    const entries =
      "ip route show dev flannel.7; ip neigh show nud permanent; bridge fdb show dev flannel.7; bridge fdb show dev flannel-v6.7";
    await lab.until("the released host's entries are gone", () => a.space.sh(entries) === "");
    assert.doesNotMatch(a.agent?.stderr ?? "", /cannot program/);
  });

  test("host-gw, dual stack, nftables: plain routes, and other routes are left alone", async (t) => {
    const config = { ...DUAL, EnableNFTables: true, Backend: { Type: "host-gw" } };
    const [lab, a, b] = await twoHosts(t, config, "--ip-masq", "--iptables-resync=1");
    a.space.sh("ip route add 10.255.0.0/24 via 192.168.0.99 proto static");
    await lab.connect(a, b);
    assert.equal(a.env.MTU, "1500");
    assert.match(a.space.sh(`ip route show ${b.subnet}`), /via 192.168.0.2 dev eth0/);
    assert.match(a.space.sh("nft list table ip6 flannel-ipv6"), /masquerade fully-random/);
    await assertMasquerades(lab, a, "nft flush ruleset");
    await lab.assertLossless();
    assert.match(a.space.sh("ip route"), /192.168.0.99/);
  });

  test("DirectRouting: a plain route to a neighbor, VXLAN to a host behind a router", async (t) => {
    const [lab, a, b] = await twoHosts(t, {
      Network,
      Backend: { Type: "vxlan", DirectRouting: true },
    });
    await lab.connect(a, b);
    assert.match(a.space.sh(`ip route show ${b.subnet}`), /via 192.168.0.2 dev eth0/);
    assert.equal(await a.container?.space.reaches(STORE_ADDRESS), false, "no --ip-masq");
    const remote = {
      PublicIP: "172.16.0.1",
      BackendType: "vxlan",
      BackendData: { VtepMAC: "02:00:00:00:00:99" },
    };
    await lab.client.kv.put("/coreos.com/network/subnets/10.255.0.0-24", JSON.stringify(remote));
    await lab.until("the remote host is routed", () =>
      a.space.sh("ip route show 10.255.0.0/24").includes("flannel.1 onlink"),
    );
  });

  test("alloc backend: a subnet but no routes; the standalone watchdog exits with 1 if subnet.env and the bridge disagree", async (t) => {
    const [lab, a] = await twoHosts(t, { Network, Backend: { Type: "alloc" } });
    assert.doesNotMatch(a.space.sh("ip route; ip link"), /10\.255|flannel/);
    const second = await a.space.run(
      holdfast("subnet", "agent", ...a.flanneldFlags, "--state-dir", join(a.directory, "state")),
    );
    assert.deepEqual([second.code, /cannot use --state-dir/.test(second.stderr)], [1, true]);
    await a.addContainer();
    await a.agent?.end("SIGTERM");

    const listen =
      'const s = dgram.createSocket("udp4"); s.on("message", (m) => process.stdout.write(m)).bind(8125, "127.0.0.1")';
    const statsd = a.space.spawn([process.execPath, "-e", listen]);
    const flags = ["--subnet-file", a.subnetFile, "--statsd-address", "127.0.0.1:8125"];
    const watchdog = a.space.spawn(holdfast("subnet", "watchdog", ...flags));
    await lab.until("StatsD has 0", () =>
      statsd.stdout.includes("flannel_watchdog.flanneldown:0|g"),
    );
    assert.equal(await a.space.http(10_007, "/"), HEALTHY);
    const moved = readFileSync(a.subnetFile, "utf8").replace(/SUBNET=.*/, "SUBNET=10.255.0.1/24");
    writeFileSync(`${a.subnetFile}.new`, moved);
    a.space.sh(`mv ${a.subnetFile}.new ${a.subnetFile}`);
    assert.equal(await watchdog.exited, 1);
    assert.match(
      watchdog.stderr,
      /^Error: This cell must be restarted.*out of sync with the local bridge/m,
    );
    await lab.until("StatsD has 1", () =>
      statsd.stdout.endsWith("flannel_watchdog.flanneldown:1|g\n"),
    );
  });
});

test("subnet: with flanneld on other hosts → they share one network, survive a wipe, and hand over without packet loss", {
  skip: SKIP_UNLESS_LONG || skip || skipWithout("flanneld"),
}, async (t) => {
  const lab = new Lab("holdfast", ["--grace-period=2s", "--ip-masq"]);
  t.after(() => lab.close());
  await lab.startStore();
  await lab.configure({ ...DUAL, EnableNFTables: true, Backend: { Type: "vxlan" } });
  const [ours, theirs] = [lab.addHost().start(), lab.addHost()];
  await ours.ready();
  theirs.space.sh("ip -6 route add default via fd00::fe");
  theirs.agent = theirs.space.spawn(["flanneld", ...theirs.flanneldFlags, "-ip-masq"]);
  await lab.until("flanneld has a subnet", () => theirs.subnet);
  const { subnet } = theirs;
  await lab.connect(ours, theirs);

  const watchdog = theirs.space.spawn(
    holdfast("subnet", "watchdog", "--grace-period=2s", ...theirs.flanneldFlags),
  );
  await lab.until("the watchdog has read the store", async () =>
    /^holdfast_subnet_leases 2/m.test(await theirs.space.http(10_007, "/metrics")),
  );
  await lab.wipeStore();
  await lab.startStore();
  const newcomer = lab.addHost().start();
  await newcomer.ready();
  // flanneld's watch gets no events after the wipe, so the watchdog adds the new host's route.
  await lab.connect(theirs, newcomer);
  assert.equal(await watchdog.end("SIGINT"), 0, watchdog.stderr);

  await theirs.agent.end("SIGTERM");
  await theirs.start().ready();
  assert.deepEqual([theirs.subnet, (await lab.leaseOf(theirs))?.subnet], [subnet, subnet]);
  await lab.assertLossless();
});
