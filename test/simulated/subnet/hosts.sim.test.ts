/**
 * Hosts that change, are cloned, overlap the container network or drop packets, in the simulation.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { cidr, link } from "./sim/kernel.ts";
import { type SimulatedHost, STATE_FILE, SUBNET_FILE, World } from "./sim/world.ts";

const CONFIG = { Network: "10.1.0.0/16", SubnetMax: "10.1.9.0", Backend: { Type: "vxlan" } };
const HOST_GW = { ...CONFIG, Backend: { Type: "host-gw" } };

type Three = [SimulatedHost, SimulatedHost, SimulatedHost];

async function network(count: number, config: object = CONFIG): Promise<[World, ...Three]> {
  const world = new World(1, config);
  const hosts = (await world.found(count)) as Three;
  await world.run(12_000);
  return [world, ...hosts];
}

function reasons(host: SimulatedHost): string[] {
  return host.problems.active.map(({ reason }) => reason).sort();
}

function failing(host: SimulatedHost): string {
  return host.problems.failing.map(({ reason, detail }) => `${reason}: ${detail}`).join("\n");
}

function addLan(host: SimulatedHost, address: string, length = 24): void {
  const addresses = [{ address, network: cidr(`${address}/${length}`) }];
  host.kernel.links.set("eth1", link("eth1", { addresses }));
}

/** Rewrites the host's lease and state file as release 0.2.0 has them. */
function downgradeRecords(world: World, host: SimulatedHost): void {
  const { key = "", value = "", leaseId } = host.lease ?? {};
  world.store.put(key, value.replace(/,"Host":"\w+","ProbePort":\d+/, ""), leaseId);
  host.files.set(STATE_FILE, host.files.get(STATE_FILE)?.replace(/"hostId":"\w+",/, "") ?? "");
  assert.equal(host.lease?.hostId, undefined);
}

test("interface: a smaller MTU → the VXLAN device and subnet.env are updated, and containers with the old MTU are reported", async () => {
  const [world, a] = await network(2);
  a.kernel.change("eth0", { mtu: 1400 });
  await world.run(7_000);
  assert.equal(a.kernel.links.get("flannel.1")?.mtu, 1350);
  assert.match(a.files.get(SUBNET_FILE) ?? "", /^FLANNEL_MTU=1350$/m);
  assert.deepEqual([reasons(a), world.violations], [["container-mtu"], []]);
});

test("forwarding: turned off under containers → unhealthy, and the setting is named", async () => {
  const [world, a] = await network(2);
  const setting = "/proc/sys/net/ipv4/conf/cni0/forwarding";
  a.files.set(setting, "0\n");
  a.kernel.detachContainers();
  await world.run(11_000);
  assert.equal(failing(a), "", "the CNI plugin turns it on for the first container");
  assert.ok(a.subnet);
  a.kernel.attachContainer(a.subnet);
  await world.run(11_000);
  assert.match(failing(a), /^forwarding-off: .*sysctl -w net\.ipv4\.ip_forward=1/);
  a.files.set(setting, "1\n");
  await world.until("the host is healthy", 6_000, () => failing(a) === "");
});

test("interface: no address, or no carrier → unhealthy, with the lease kept, until it is back", async () => {
  for (const change of [{ addresses: [] }, { hasCarrier: false }]) {
    const [world, a, b] = await network(2);
    const { lease } = a;
    a.kernel.change("eth0", change);
    await world.run(11_000);
    assert.match(failing(a), /^interface-unusable: the interface eth0 (has no IPv4|is down)/);
    assert.deepEqual([a.lease, a.failure, failing(b)], [lease, undefined, ""]);
    a.kernel.change("eth0", { hasCarrier: true });
    a.kernel.renumber(a.address);
    await world.until("the host is healthy", 6_000, () => failing(a) === "");
  }
});

test("interface: the address in --public-ip goes away → unhealthy, and the flag is named", async () => {
  const [world, a] = await network(2);
  a.start({ underlay: { interfaces: [], patterns: [], publicIp: a.address } });
  await world.run(1_000);
  a.kernel.renumber("192.168.7.7");
  await world.run(11_000);
  assert.match(failing(a), /--public-ip 192.168.0.1 is no longer an address of eth0/);
});

test("interface: the address changes under flanneld → the watchdog asks for a restart", async () => {
  const [world, a] = await network(2);
  const { lease } = a;
  a.start({ manages: undefined, stateFile: undefined, auditMs: 1_000 });
  await world.run(3_000);
  a.address = "192.168.7.7";
  await world.run(8_000);
  assert.match(failing(a), /^lease-missing: .* now has 192.168.7.7; restart flanneld$/);
  assert.deepEqual(world.table.leases.get(lease?.key ?? ""), lease);
});

test("interface: replaced before the agent has read its own last write → the host keeps its subnet", async () => {
  const [world, a] = await network(2);
  const { subnet } = a;
  world.excuse(a);
  a.startContainer();
  const { onPut } = world.store;
  world.store.onPut = (before, entry) => {
    onPut(before, entry);
    if (!entry.value.includes('"192.168.7.7"')) return;
    // The response and the watch event are lost with the old address.
    world.store.onPut = onPut;
    a.kernel.change("eth0", { mac: "02:00:00:00:77:77" });
    a.address = "192.168.7.8";
  };
  a.address = "192.168.7.7";
  await world.run(20_000);
  assert.deepEqual([a.address, failing(a), a.lease?.v4], ["192.168.7.8", "", subnet]);
});

test("host networks: a lease for this host's LAN or for the store's address → no route", async () => {
  const [world, a, b, c] = await network(3);
  for (const host of [b, c]) world.forget(host);
  world.storeAddress = c.subnet?.address.replace(/0$/, "9") ?? "";
  addLan(a, b.subnet?.address.replace(/0$/, "77") ?? "");
  a.start();
  await world.run(6_000);
  assert.deepEqual([a.reaches(b), a.reaches(c), reasons(a)], [false, false, ["network-overlap"]]);
  assert.match(a.problems.active[0]?.detail ?? "", /on eth1/);
  assert.match(a.problems.active[0]?.detail ?? "", /the store at/);
  a.kernel.links.delete("eth1");
  await world.until("the route is back", 6_000, () => a.reaches(b));
});

test("host networks: a manually added route to the store looks like a stale subnet route → the agent keeps it", async () => {
  const [world, a] = await network(1, HOST_GW);
  world.storeAddress = "10.1.200.9";
  const destination = cidr("10.1.200.0/24");
  a.kernel.entries.set(destination.text, {
    kind: "route",
    destination,
    gateway: "192.168.0.254",
    device: "eth0",
  });
  a.start();
  await world.run(15_000);
  assert.ok(a.kernel.entries.has(destination.text));
});

test("host networks: a LAN appears in the host's subnet → the host changes subnet once it has no containers", async () => {
  const [world, a] = await network(1);
  const { subnet } = a;
  addLan(a, subnet?.address.replace(/0$/, "77") ?? "");
  await world.run(6_000);
  assert.deepEqual([a.subnet, reasons(a)], [subnet, ["network-overlap"]]);
  a.stopContainers();
  await world.run(12_000);
  assert.deepEqual([world.leases.length, a.subnet, reasons(a)], [1, a.lease?.v4, []]);
  assert.notDeepEqual(a.subnet, subnet);
});

test("host networks: a LAN on a bridge → not mistaken for the containers' subnet", async () => {
  const world = new World(1, { ...CONFIG, SubnetMax: "10.1.2.0" });
  const host = world.addHost();
  addLan(host, "10.1.1.77");
  host.kernel.change("eth1", { kind: "bridge" });
  host.kernel.links.set("eth2", link("eth2", { master: "eth1" }));
  await world.join([host.start()]);
  assert.equal(host.subnet?.text, "10.1.2.0/24");
});

test("host networks: a LAN contains the whole network → no new lease, but a reservation works", async () => {
  const [world, a, b] = await network(2);
  const fresh = world.addHost();
  for (const host of [a, fresh]) addLan(host, "10.0.0.5", 8);
  fresh.start();
  await world.run(10_000);
  assert.match(failing(fresh), /^out-of-subnets: .*overlap 10.0.0.0\/8 on eth1.*reserve/);
  assert.deepEqual([a.reaches(b), reasons(a)], [true, ["network-overlap"]]);
  const free = [1, 2, 3]
    .map((n) => `subnets/10.1.${n}.0-24`)
    .find((key) => !world.table.leases.has(key));
  world.store.put(free ?? "", JSON.stringify({ PublicIP: fresh.address }));
  await world.join([fresh], 2_000);
});

test("duplicate address: a new host has another's public IP → the first is undisturbed, and the new one reports which flags to set", async () => {
  for (const config of [CONFIG, HOST_GW, { ...CONFIG, Backend: { Type: "alloc" } }]) {
    const world = new World(1, config);
    world.graceSeconds = 0;
    const [a, twin] = [world.addHost().start(), world.addHost()];
    await world.run(2_000);
    const value = a.lease?.value;
    twin.address = a.address;
    twin.start();
    await world.run(3_000);
    const { revision } = world.store.data;
    await world.run(20_000);
    assert.match(failing(twin), /^duplicate-address: .*--iface or --public-ip$/);
    assert.deepEqual(
      [twin.subnet, a.lease?.value, reasons(a), world.store.data.revision],
      [undefined, value, [], revision],
    );
  }
});

test("duplicate address: a host takes another's public IP → the host that changed reports it", async () => {
  const [world, a] = await network(1);
  const twin = world.addHost().start();
  await world.join([twin]);
  world.excuse(twin);
  twin.address = a.address;
  await world.run(15_000);
  assert.deepEqual([failing(a), world.leases.length], ["", 2]);
  assert.match(failing(twin), /^duplicate-address/);
  // A lease that a dead host left behind does not count as a duplicate.
  a.powerOff();
  twin.start();
  await world.run(15_000);
  assert.equal(failing(twin), "");
});

test("cloned disk: it starts on other hardware while the old machine is off → the clone takes over the old machine's subnet", async () => {
  for (const keepsAddress of [true, false]) {
    const [world, a, b] = await network(2);
    const { subnet } = a;
    a.powerOff();
    const successor = a.clone();
    if (keepsAddress) successor.address = a.address;
    await world.join([successor.start(), b], 8_000);
    assert.deepEqual([successor.subnet, world.leases.length], [subnet, 2]);
  }
});

test("duplicate address: two leases have one MAC address → the newer host takes another MAC address", async () => {
  const [world, a] = await network(1);
  const b = world.addHost().start();
  await world.join([b]);
  world.excuse(b);
  const mac = a.lease?.mac;
  b.kill();
  b.kernel.change("flannel.1", { mac });
  await world.join([b.start()], 3_000);
  assert.deepEqual([a.lease?.mac, b.lease?.mac === mac], [mac, false]);
});

test("upgrade: the lease and state of 0.2.0 → kept without a lost packet, and not given to a clone", async () => {
  const [world, a] = await network(2);
  const { subnet, lease } = a;
  a.kill();
  downgradeRecords(world, a);
  const clone = a.clone().start();
  await world.until("the clone has a subnet", 5_000, () => clone.subnet);
  a.start();
  await world.run(1_000);
  assert.deepEqual([a.subnet, a.lease?.value, world.violations], [subnet, lease?.value, []]);
  assert.notEqual(clone.lease?.mac, lease?.mac);
});

const FAULTS: Record<string, [apply: (host: SimulatedHost) => void, advice: RegExp]> = {
  "drops what comes in": [
    (host) => (host.drops = "in"),
    /firewalls pass (UDP port 8472|packets with container addresses) between/,
  ],
  "drops what goes out": [(host) => (host.drops = "out"), /firewalls/],
  "loses large packets": [
    (host) => (host.datagramBytesMax = 1_300),
    /not those of 1(450|500) bytes/,
  ],
};

for (const [name, [apply, advice]] of Object.entries(FAULTS)) {
  test(`probe: one host ${name} → it alone is unhealthy, until that is repaired`, async () => {
    for (const [count, config] of [
      [3, HOST_GW],
      [6, CONFIG],
    ] as const) {
      const [world, a] = await network(count, config);
      apply(a);
      await world.until("the host is unhealthy", 40_000, () => failing(a));
      await world.run(30_000);
      assert.match(failing(a), advice);
      const counts = world.hosts.map(({ problems }) => problems.count("overlay-unreachable"));
      assert.deepEqual(counts, [1, ...Array<number>(count - 1).fill(0)]);
      Object.assign(a, { drops: undefined, datagramBytesMax: Infinity });
      await world.until(
        "all is well, and the reports are gone",
        40_000,
        () =>
          world.hosts.every((host) => reasons(host).length === 0) &&
          world.table.entries.size === count + 2,
      );
    }
  });
}

test("probe: the overlay is blocked everywhere → every host is unhealthy, and they do not keep writing to the store", async () => {
  const [world] = await network(6);
  for (const host of world.hosts) host.drops = "in";
  await world.until("all are unhealthy", 40_000, () => world.hosts.every(failing));
  await world.run(30_000);
  const { revision } = world.store.data;
  await world.run(30_000);
  assert.deepEqual([world.hosts.every(failing), world.store.data.revision], [true, revision]);
});

test("probe: the other hosts are off, stopped or cut off → this host stays healthy", async () => {
  const [world, a, b, c] = await network(4);
  b.powerOff();
  c.kill();
  Object.assign(world.hosts[3] ?? {}, { drops: "out" });
  await world.run(90_000);
  assert.deepEqual(
    [reasons(a), a.problems.count("overlay-unreachable")],
    [["peer-unreachable"], 0],
  );
});

for (const drops of ["in", "out"] as const) {
  test(`probe: all other hosts drop ${drops}bound overlay packets → they are unhealthy, and this host is not`, async () => {
    const [world, a, b, c] = await network(3);
    for (const host of [b, c]) host.drops = drops;
    await world.until("both are unhealthy", 40_000, () => failing(b) && failing(c));
    await world.run(60_000);
    assert.deepEqual(
      [reasons(a), a.problems.count("overlay-unreachable")],
      [["peer-unreachable"], 0],
    );
  });
}

test("probe: host-gw, and the hosts masquerade their subnets → probes pass", async () => {
  const [world] = await network(3, HOST_GW);
  for (const host of world.hosts) host.isMasquerading = true;
  await world.run(40_000);
  assert.deepEqual(world.hosts.map(reasons), [[], [], []]);
});

test("probe: hosts that run flanneld or 0.2.0 → not probed and not reported", async () => {
  const [world, a, b] = await network(2);
  b.kill();
  downgradeRecords(world, b);
  const BackendData = { VNI: 1, VtepMAC: "02:00:00:00:00:99" };
  world.store.put(
    "subnets/10.1.99.0-24",
    JSON.stringify({ PublicIP: "192.168.9.9", BackendType: "vxlan", BackendData }),
  );
  const { revision } = world.store.data;
  await world.run(60_000);
  assert.deepEqual([reasons(a), world.store.data.revision], [[], revision]);
});
