/** The agent's decisions and the watchdog's findings, one case each, in the simulation. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { cidr } from "./sim/kernel.ts";
import { HOUR_MS, type SimulatedHost, STATE_FILE, SUBNET_FILE, World } from "./sim/world.ts";

const CONFIG = { Network: "10.1.0.0/16", SubnetMax: "10.1.9.0", Backend: { Type: "vxlan" } };
const WATCHDOG = { manages: undefined, stateFile: undefined, auditMs: 1_000 };

async function network(config: object = CONFIG): Promise<[World, SimulatedHost, SimulatedHost]> {
  const world = new World(1, config);
  const [a, b] = (await world.found(2)) as [SimulatedHost, SimulatedHost];
  await world.run(6_000);
  return [world, a, b];
}

function keyOf(host: SimulatedHost): string {
  return `subnets/${host.subnet?.text.replace("/", "-")}`;
}

/** A lease as flanneld writes it. */
function foreign(PublicIP: string, VtepMAC = "02:00:00:00:00:99"): string {
  return JSON.stringify({ PublicIP, BackendType: "vxlan", BackendData: { VNI: 1, VtepMAC } });
}

function reasons(host: SimulatedHost): string[] {
  return host.problems.active.map(({ reason }) => reason);
}

test("agent: a restart → no change to the kernel and no write to the store", async () => {
  const [world, a] = await network();
  const { revision } = world.store.data;
  a.kernel.changes = [];
  a.start();
  await world.run(10_000);
  assert.deepEqual([a.kernel.changes, world.store.data.revision], [[], revision]);
});

test("agent: one change among 1 000 leases → one route is updated, with no resync", async () => {
  const [world, a] = await network({ ...CONFIG, Network: "10.0.0.0/8", SubnetMax: "10.0.9.0" });
  const add = (index: number): void => {
    const [high, low] = [1 + (index >> 8), index & 255];
    const mac = `02:00:00:00:0${high}:${low.toString(16).padStart(2, "0")}`;
    world.store.put(`subnets/10.${high}.${low}.0-24`, foreign(`172.16.${high}.${low}`, mac));
  };
  for (let index = 0; index < 1_000; index += 1) add(index);
  await world.run(1_000);
  const { reads } = a.kernel;
  await world.until("an audit has just run", 6_000, () => a.kernel.reads > reads);
  a.kernel.changes = [];
  add(1_000);
  await world.run(1_000);
  const kinds = a.kernel.changes.map((change) => "entry" in change && change.entry.kind);
  assert.deepEqual([kinds, a.kernel.reads], [["fdb", "neighbor", "route"], reads + 1]);
});

test("agent: another host's lease is deleted → its routes are removed, but not while the store is down", async () => {
  const [world, a, b] = await network();
  const key = keyOf(b);
  const route = b.subnet?.text ?? "";
  b.powerOff();
  world.store.delete(key);
  await world.run(1_000);
  world.store.isUp = false;
  await world.run(20_000);
  assert.ok(a.kernel.entries.has(route));
  assert.deepEqual([reasons(a), a.problems.failing], [["store-unavailable"], []]);
  world.store.start();
  await world.run(2_000);
  assert.deepEqual([...a.kernel.entries.keys()], ["192.168.0.0/16"]);
});

test("agent: a lease released while the agent was stopped → not taken for a data loss", async () => {
  for (const isCompacted of [false, true]) {
    const [world, a, b] = await network();
    a.kill();
    world.store.delete(keyOf(b));
    b.powerOff();
    if (isCompacted) world.store.data.compactedRevision = world.store.data.revision;
    a.start();
    await world.run(5_000);
    assert.deepEqual([b.lease, world.table.epoch?.id], [undefined, "first"]);
  }
});

test("agent: all keys of the network are deleted → all subnet leases are restored, and reservations still have no TTL", async () => {
  const [world, a] = await network();
  world.store.put(keyOf(a), a.lease?.value ?? "");
  world.store.put("subnets/10.1.200.0-24", '{"PublicIP":"192.168.9.9"}');
  await world.run(1_000);
  const describe = () =>
    world.leases.map(({ key, publicIp, leaseId }) => `${key} ${publicIp} ${leaseId === 0n}`).sort();
  const before = describe();
  world.store.delete(...world.store.data.entries.keys());
  await world.run(2_000);
  assert.deepEqual([describe(), world.table.isInGrace, world.violations], [before, true, []]);
});

test("agent: a reboot while the store is down → the same subnet and routes, from disk", async () => {
  const [world, a, b] = await network();
  const { subnet } = a;
  world.store.isUp = false;
  a.powerOff();
  await world.join([a.start(), b], 1_000);
  assert.deepEqual(a.subnet, subnet);
});

test("agent: files lost or damaged, store wiped → the subnet is read from the kernel", async () => {
  for (const source of ["cni0", "flannel.1"]) {
    const [world, a, b] = await network();
    const { subnet } = a;
    for (const host of [a, b]) host.kill();
    a.kernel.links.delete(source === "cni0" ? "flannel.1" : "cni0");
    a.files.delete(SUBNET_FILE);
    a.files.set(STATE_FILE, "{ damaged");
    world.store.replaceData();
    world.store.put("config", JSON.stringify(CONFIG));
    a.start();
    await world.run(1_000);
    assert.deepEqual([a.subnet, a.lease?.v4], [subnet, subnet], source);
    assert.equal(a.files.get(`${STATE_FILE}.rejected`), "{ damaged");
  }
});

test("agent: a host is rebuilt, or gets another address → the same subnet", async () => {
  const [world, a] = await network();
  const { subnet } = a;
  a.powerOff();
  a.files.clear();
  await world.join([a.start()], 1_000);
  assert.deepEqual(a.subnet, subnet);
  a.kill();
  a.address = "192.168.7.7";
  a.start();
  await world.run(1_000);
  assert.deepEqual([a.lease?.v4, world.leases.length], [subnet, 2]);
});

test("agent: days pass → leases are renewed, and a reservation never gets a TTL", async () => {
  const [world, a] = await network();
  const free = ["10.1.7.0", "10.1.8.0", "10.1.9.0"].find(
    (one) => !world.table.leases.has(`subnets/${one}-24`),
  );
  world.store.put(`subnets/${free}-24`, '{"PublicIP":"192.168.0.3"}');
  const [reserved] = (await world.found(1)) as [SimulatedHost];
  for (let step = 0; step < 6; step += 1) {
    world.skip(12 * HOUR_MS);
    await world.run(1_000);
  }
  assert.deepEqual([reserved.subnet?.text, reserved.lease?.leaseId], [`${free}/24`, 0n]);
  assert.equal(a.problems.count("lease-missing"), 0);
  world.store.delete(keyOf(reserved));
  await world.run(1_000);
  assert.ok((reserved.lease?.leaseId ?? 0n) > 0n, "a released reservation becomes a lease");
});

test("agent: two hosts race for the last subnet → one gets it, one is out of subnets", async () => {
  const [world] = await network({ ...CONFIG, SubnetMax: "10.1.3.0" });
  const racers = [world.addHost().start(), world.addHost().start()];
  await world.run(5_000);
  const outcomes = racers.map((host) => (host.subnet ? "leased" : reasons(host).join()));
  assert.deepEqual(outcomes.sort(), ["leased", "out-of-subnets"]);
});

test("agent: the configuration excludes a host's subnet → the host changes subnet only if it has no containers", async () => {
  const [world, a, b] = await network();
  const { subnet } = a;
  world.store.put(
    "config",
    JSON.stringify({ ...CONFIG, SubnetMin: "10.1.50.0", SubnetMax: "10.1.50.0" }),
  );
  await world.run(1_000);
  assert.deepEqual(reasons(a), ["invalid-config"]);
  b.stopContainers();
  for (const host of [a, b]) host.start();
  await world.run(4_000);
  assert.deepEqual([a.subnet, b.subnet?.text, world.leases.length], [subnet, "10.1.50.0/24", 2]);
});

test("agent: IPv6 is enabled on a host without an IPv6 address → an error that names the interface", async () => {
  const [world, a] = await network();
  world.store.put(
    "config",
    JSON.stringify({ ...CONFIG, EnableIPv6: true, IPv6Network: "fc00::/48" }),
  );
  a.start();
  await world.run(1_000);
  assert.match(String(a.failure), /eth0 has no IPv6 address/);
});

test("agent: an unsupported backend → a starting agent fails, and a running one keeps running", async () => {
  const [world, a] = await network();
  world.store.put("config", JSON.stringify({ ...CONFIG, Backend: { Type: "ipsec" } }));
  const fresh = world.addHost().start();
  await world.run(1_000);
  assert.match(String(fresh.failure), /backend "ipsec" is not supported/);
  assert.deepEqual([a.failure, reasons(a), world.violations], [undefined, ["invalid-config"], []]);
});

test("agent: malformed and foreign leases → skipped and reported; the host stays healthy", async () => {
  const [world, a] = await network();
  a.kernel.changes = [];
  world.store.put("subnets/10.1.100.0-24", foreign("192.168.9.9\nlink del eth0"));
  world.store.put("subnets/172.16.0.0-12", foreign("192.168.9.9"));
  world.store.put("subnets/10.1.101.0-24", '{"PublicIP":"192.168.9.9","BackendType":"udp"}');
  await world.run(10_000);
  assert.deepEqual([a.kernel.changes, a.problems.failing], [[], []]);
  assert.match(
    a.problems.active[0]?.detail ?? "",
    /PublicIP must be.*backend is udp.*outside the configured/,
  );
});

test("watchdog: another host has leased this host's subnet → that lease is kept, and this host changes subnet once it has no containers", async () => {
  const [world, a] = await network();
  const key = keyOf(a);
  world.store.put(key, foreign("192.168.9.9"));
  await world.run(200);
  assert.deepEqual(reasons(a).includes("duplicate-owner"), true);
  await world.run(6_000);
  assert.deepEqual([a.problems.fatal?.reason, keyOf(a)], ["duplicate-owner", key]);
  a.stopContainers();
  await world.run(6_000);
  assert.notEqual(keyOf(a), key);
  assert.equal(world.table.entries.get(key)?.value, foreign("192.168.9.9"));
  assert.deepEqual(
    [a.lease?.key, reasons(a), a.kernel.links.get("cni0")?.addresses],
    [keyOf(a), [], []],
  );
});

test("watchdog: a host returns after its lease expired and was given away → a new subnet", async () => {
  const [world, a, b] = await network();
  const key = keyOf(a);
  a.powerOff();
  for (let step = 0; step < 2; step += 1) {
    world.skip(13 * HOUR_MS);
    await world.run(1_000);
  }
  assert.equal(a.lease, undefined);
  world.store.put(key, foreign("192.168.9.9"));
  world.store.isUp = false;
  a.start();
  await world.run(2_000);
  assert.equal(a.subnet, undefined, "an expired lease is not used without the store");
  world.store.start();
  await world.join([a, b]);
  assert.notEqual(keyOf(a), key);
});

test("watchdog: a missing lease, a stalled watch, wrong routes → each found and repaired in 2 s", async () => {
  const [world, a, b] = await network();
  a.start({ auditMs: 1_000 });
  await world.run(1_000);
  world.store.delete(keyOf(a));
  await world.until("the lease is back", 2_000, () => a.lease);
  await world.run(6_000);
  assert.deepEqual(world.violations, []);

  assert.ok(a.process);
  a.process.isDeaf = true;
  world.store.put("subnets/10.1.100.0-24", foreign("192.168.9.9"));
  await world.until("the missed lease is routed", 2_000, () =>
    a.kernel.entries.has("10.1.100.0/24"),
  );

  a.kernel.entries.delete(b.subnet?.text ?? "");
  await world.until("the route is back", 2_000, () => a.reaches(b));
  await world.run(200);
  const counts = (["lease-missing", "watch-deaf", "routes-differ"] as const).map((one) =>
    a.problems.count(one),
  );
  assert.deepEqual([counts, reasons(a)], [[1, 1, 1], []]);
});

test("watchdog: the device and subnet.env are deleted → both are made again", async () => {
  const [world, a, b] = await network();
  a.kernel.apply({ action: "delete-link", name: "flannel.1" });
  a.files.delete(SUBNET_FILE);
  await world.until("the hosts are connected", 6_000, () => a.reaches(b) && b.reaches(a));
  assert.deepEqual(a.problems.failing, []);
});

test("watchdog: containers outside the subnet, seen on the bridge or in the container list → fatal", async () => {
  const [world, a, b] = await network();
  b.kernel.attachContainer(cidr("10.1.200.0/24"));
  a.files.set("/store.json", '{"one":{"handle":"one","ip":"10.1.200.2"}}');
  a.start({ metadataFile: "/store.json" });
  await world.run(6_000);
  assert.match(a.problems.fatal?.detail ?? "", /out of sync with current containers.*10.1.200.2/);
  assert.match(b.problems.fatal?.detail ?? "", /out of sync with the local bridge.*10.1.200.0/);
});

test("standalone watchdog: the store is wiped and flanneld does not react → the watchdog restores the subnet lease and keeps the routes", async () => {
  const [world, a, b] = await network();
  // The watchdog publishes no host id and answers no probes.
  const value = a.lease?.value.replace(/,"Host":"\w+","ProbePort":\d+/, "");
  for (const host of [a, b]) host.start(WATCHDOG);
  await world.run(3_000);
  world.store.replaceData();
  await world.until("both leases are back", 2_000, () => a.lease && b.lease);
  assert.equal(a.lease?.value, value);
  await world.found(1);
  assert.deepEqual([world.violations, reasons(a)], [[], []]);
});

test("watchdog: a route that the kernel refuses → unhealthy after 5 s, but the agent starts", async () => {
  const [world, a] = await network();
  const fresh = world.addHost();
  fresh.kernel.refused = a.subnet?.text;
  fresh.start();
  await world.until("subnet.env is written", 3_000, () => fresh.subnet);
  assert.deepEqual([reasons(fresh), fresh.problems.failing], [["routes-differ"], []]);
  await world.run(5_500);
  assert.deepEqual([fresh.problems.failing.length, fresh.problems.fatal], [1, undefined]);
  fresh.kernel.refused = undefined;
  await world.join([fresh], 2_000);
});

const skip = SKIP_UNLESS_LONG;

test("agent: 200 agents start at once on 255 subnets → each gets a distinct subnet within 5 s", {
  skip,
}, async () => {
  const world = new World(1, { Network: "10.1.0.0/16", Backend: { Type: "alloc" } });
  world.store.put("_meta/epoch", '{"id":"first","generation":0}');
  const hosts = Array.from({ length: 200 }, () => world.addHost().start());
  await world.until("all have a subnet", 5_000, () => hosts.every((host) => host.subnet));
  assert.equal(new Set(hosts.map(({ subnet }) => subnet?.text)).size, 200);
});
