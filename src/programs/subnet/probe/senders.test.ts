import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { type NetworkConfig, parseLease, parseNetworkConfig } from "#subnet-store";
import { Senders } from "./senders.ts";

const PEER = parseLease({
  key: "subnets/10.1.2.0-24&fc00:0:0:2::-64",
  value: JSON.stringify({ PublicIP: "192.0.2.2", PublicIPv6: "fd00::2" }),
  createRevision: 1,
  modRevision: 1,
  leaseId: 0n,
});

function expecting(Backend: object): [Senders, NetworkConfig] {
  const network = { Network: "10.1.0.0/16", EnableIPv6: true, IPv6Network: "fc00::/48", Backend };
  const config = parseNetworkConfig(JSON.stringify(network));
  const senders = new Senders(new ManualTime());
  senders.expect(config, [PEER]);
  return [senders, config];
}

test("probe senders: a source outside the network gets a reply only if it is a directly routed host", () => {
  const admitted = (backend: object): boolean[] => {
    const [senders, { v4 }] = expecting(backend);
    return ["10.1.7.0", "192.0.2.2", "192.0.2.3"].map((from) => senders.admit(v4.network, from));
  };
  assert.deepEqual(admitted({ Type: "vxlan" }), [true, false, false]);
  assert.deepEqual(admitted({ Type: "vxlan", DirectRouting: true }), [true, true, false]);
  assert.deepEqual(admitted({ Type: "host-gw" }), [true, true, false]);
});

test("probe senders: in a dual-stack network, `hears` is true only once a host's probes arrive over both IPv4 and IPv6", () => {
  const [senders, config] = expecting({ Type: "vxlan" });
  senders.admit(config.v4.network, "10.1.2.0");
  assert.equal(senders.hears(config, PEER), false);
  senders.admit(config.v6!.network, "fc00:0:0:2::");
  assert.equal(senders.hears(config, PEER), true);
});
