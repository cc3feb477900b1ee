import assert from "node:assert/strict";
import { test } from "node:test";
import { parseCidr } from "#subnet-store";
import type { Kernel, KernelState, NetworkLink, LinkAddress } from "./kernel.ts";
import { findUnderlay, type Underlay, type UnderlayOptions } from "./underlay.ts";

function address(text: string, flags: Partial<LinkAddress> = {}): LinkAddress {
  return { address: text.replace(/\/.*/, ""), network: parseCidr(text)!, ...flags };
}

function link(name: string, index: number, ...addresses: LinkAddress[]): NetworkLink {
  const blank = { kind: undefined, mac: undefined, master: undefined, vxlan: undefined };
  return { name, index, addresses, mtu: 1500, isUp: true, hasCarrier: true, ...blank };
}

function host(defaultDevice: string | undefined, ...links: NetworkLink[]): KernelState {
  const route = {
    kind: "route",
    destination: parseCidr("0.0.0.0/0")!,
    device: defaultDevice,
  } as const;
  return { links, entries: defaultDevice === undefined ? [] : [route] };
}

const KERNEL: Pick<Kernel, "routeTowards"> = {
  routeTowards: () => Promise.resolve({ device: "eth0", source: "198.51.100.1" }),
};

/** The interface and address that are chosen after each of the kernel states in turn. */
async function follow(
  options: Partial<UnderlayOptions>,
  ...states: KernelState[]
): Promise<string[]> {
  const all = { interfaces: [], patterns: [], ...options };
  const choices: string[] = [];
  let previous: Underlay | undefined;
  for (const state of states) {
    previous = await findUnderlay(KERNEL as Kernel, state, all, previous && { previous });
    choices.push([previous.device, previous.local, previous.localV6 ?? []].flat().join(" "));
  }
  return choices;
}

const FIRST = address("192.0.2.1/24");
const SECOND = address("198.51.100.1/24");
const [ETH0, ETH1] = [link("eth0", 2, FIRST), link("eth1", 3, SECOND)];

test("underlay: of two addresses on an interface, the more stable one is chosen, in either order", async () => {
  const dynamic = { isDynamic: true };
  const pairs = [
    [address("192.0.2.1/24", dynamic), address("169.254.7.7/16")],
    [address("192.0.2.1/24"), address("192.0.2.2/24", dynamic)],
    [address("192.0.2.1/24", dynamic), address("192.0.2.2/24", { isDeprecated: true })],
    [address("192.0.2.1/24", dynamic), address("192.0.2.2/32")],
    [address("192.0.2.1/32"), address("127.0.0.1/8")],
    [address("fd00::1/64", dynamic), address("fd00::2/64", { ...dynamic, isTemporary: true })],
    [address("fd00::1/64", dynamic), address("fd00::2/64", { isTentative: true })],
  ];
  for (const pair of pairs) {
    const isV6 = pair[0]?.network.family === 6;
    for (const order of [pair, pair.toReversed()]) {
      const state = host("eth0", link("eth0", 2, ...order, ...(isV6 ? [FIRST] : [])));
      assert.deepEqual(await follow({}, state), [`eth0 192.0.2.1${isV6 ? " fd00::1" : ""}`]);
    }
  }
});

test("underlay: when the interface gains an address, the address in use is kept unless it is link-local", async () => {
  const [local, dhcp] = [address("169.254.7.7/16"), { ...FIRST, isDynamic: true }];
  const states = [[local], [local, dhcp], [SECOND, dhcp]].map((all) =>
    host("eth0", link("eth0", 2, ...all)),
  );
  assert.deepEqual(await follow({}, ...states), [
    "eth0 169.254.7.7",
    "eth0 192.0.2.1",
    "eth0 192.0.2.1",
  ]);
});

test("underlay: the chosen interface follows the default route when that moves, unless --iface is set", async () => {
  const states = ["eth0", undefined, "eth1"].map((device) => host(device, ETH0, ETH1));
  const first = "eth0 192.0.2.1";
  assert.deepEqual(await follow({}, ...states), [first, first, "eth1 198.51.100.1"]);
  assert.deepEqual(await follow({ interfaces: ["eth0"] }, ...states), [first, first, first]);
});

test("underlay: the interface selected by --iface stays in use after it is renamed or its address changes", async () => {
  const before = host(undefined, ETH0);
  const renamed = await follow(
    { interfaces: ["eth0"] },
    before,
    host(undefined, link("lan0", 2, FIRST)),
  );
  const renumbered = await follow(
    { interfaces: ["192.0.2.1"] },
    before,
    host(undefined, link("eth0", 2, SECOND)),
  );
  assert.deepEqual([renamed[1], renumbered[1]], ["lan0 192.0.2.1", "eth0 198.51.100.1"]);
});

test("underlay: interface flags pick the route's source address, and skip loopback and links without an address", async () => {
  const links = [
    link("lo", 1, address("127.0.0.1/8")),
    link("eth0", 2, FIRST, SECOND),
    link("eth1", 3),
  ];
  const choose = async (options: Partial<UnderlayOptions>) =>
    (await follow(options, host(undefined, ...links)))[0];
  assert.equal(await choose({ canReach: "198.51.100.9" }), "eth0 198.51.100.1");
  assert.equal(await choose({ patterns: [/^1/] }), "eth0 192.0.2.1");
  assert.equal(await choose({ interfaces: ["eth1", "eth0"] }), "eth0 192.0.2.1");
});
