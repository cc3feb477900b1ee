import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import {
  allocate,
  EPOCH_KEY,
  fitsConfig,
  formatLease,
  leaseKey,
  parseLeaseKey,
  parseNetworkConfig,
  type Subnets,
  subnetsOverlap,
  SubnetTable,
} from "#subnet-store";
import { decide } from "./ownership.ts";

const config = parseNetworkConfig(
  JSON.stringify({
    Network: "10.1.0.0/20",
    EnableIPv6: true,
    IPv6Network: "fc00::/56",
    Backend: { Type: "host-gw" },
  }),
);
const self = { publicIp: "192.168.0.1", backendType: "host-gw" };
const other = { publicIp: "192.168.0.2", backendType: "host-gw" };
const KEY = "subnets/10.1.3.0-24&fc00:0:0:3::-64";

/** The decision for a host that wants `claimKey`. `records` are the store's keys in write order. */
function outcome(claimKey: string, ...records: (readonly [key: string, value: string])[]): string {
  const entries = records.map(([key, value], index) => {
    return { key, value, createRevision: index + 2, modRevision: index + 2, leaseId: 1n };
  });
  const decision = decide({
    config,
    table: new SubnetTable({ revision: 100, entries }),
    self,
    claim: { ...parseLeaseKey(claimKey), sinceMs: 500 },
    preferred: undefined,
    isInUse: true,
    isPublished: false,
    isHeld: false,
    ownerOf: () => "unknown",
    hostNetworks: () => [],
    mayAllocate: false,
    random: 0n,
  });
  if (decision.action !== "publish") return decision.action;
  return `publish ${leaseKey(decision.subnets)} ${decision.retires?.key ?? ""}`.trim();
}

test("ownership: another host's subnet lease is overwritten only if it is older and was not rewritten since the data loss", () => {
  const epoch = [EPOCH_KEY, "{}"] as const;
  assert.equal(outcome(KEY, [KEY, formatLease(other, 400)], epoch), `publish ${KEY}`);
  assert.equal(outcome(KEY, epoch, [KEY, formatLease(other, 400)]), "yield", "confirmed");
  assert.equal(outcome(KEY, [KEY, formatLease(other, 600)], epoch), "yield", "newer");
  assert.equal(outcome(KEY, [KEY, formatLease(other)], epoch), "yield", "of unknown age");
});

test("ownership: of two leases with overlapping subnets, the one created first is kept", () => {
  const own = [KEY, formatLease(self, 500)] as const;
  const rival = ["subnets/10.1.4.0-24&fc00:0:0:3::-64", formatLease(other)] as const;
  assert.deepEqual([outcome(KEY, own, rival), outcome(KEY, rival, own)], ["keep", "yield"]);
});

test("ownership: enabling IPv6 keeps the IPv4 subnet, and one write replaces its old lease key", () => {
  const old = "subnets/10.1.3.0-24";
  assert.equal(outcome(old, [old, formatLease(self, 500)]), `publish ${KEY} ${old}`);
  assert.equal(outcome(old, [KEY, formatLease(self, 500)]), "keep");
});

test("allocate: repeated calls return each free subnet once, and never one that overlaps a taken subnet", () => {
  for (let seed = 0; seed < 50; seed += 1) {
    const random = new Prng(seed);
    // These leases occupy five of the pool's 15 subnets; the last two lie outside the pool.
    const odd = ["10.1.4.0-22&fc00::-61", "10.1.9.128-25", "10.1.0.0-24", "10.9.0.0-16"];
    const taken: Subnets[] = odd.map((key) => parseLeaseKey(`subnets/${key}`));
    for (let count = 0; count < 10; count += 1) {
      const next = allocate(config, taken, BigInt(random.uint32()));
      assert.ok(
        next && fitsConfig(config, next) && !taken.some((one) => subnetsOverlap(one, next)),
      );
      taken.push(next);
    }
    assert.equal(allocate(config, taken, 0n), undefined);
  }
});
