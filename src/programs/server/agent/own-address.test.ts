import assert from "node:assert/strict";
import { test } from "node:test";
import { isLoopback } from "#base";
import { TransientConfigError } from "../config/config-error.ts";
import { parseJoinEntry } from "./join-addresses.ts";
import { addressToward, lastingAddress, type Network, nextAddress } from "./own-address.ts";

const NAMES: Record<string, string[]> = { self: ["127.0.1.1"], other: ["192.0.2.2"] };

/** A fake network where the host has the address `own`, or only loopback. "late" never resolves. */
function hostAt(own: string | undefined): Network {
  return {
    dns: {
      addresses: async (name) => NAMES[name] ?? Promise.reject(new Error(`no ${name}`)),
      services: async (names) => names.split("-").map((name) => ({ name, port: 1 })),
    },
    sourceFor: async (target) => (isLoopback(target) ? "127.0.0.1" : own),
    hasAddress: (address) => address === own,
  };
}

function join(list: string) {
  return list.split(",").map((text) => parseJoinEntry(text, { scheme: "http", port: 1 }));
}

test("addressToward: returns a loopback address only if every --join address is loopback", async () => {
  const up = hostAt("192.0.2.1");
  for (const list of ["self,other", "self,late,other", "srv+self-other"]) {
    assert.equal(await addressToward(join(list), up), "192.0.2.1", list);
  }
  assert.equal(await addressToward(join("self,127.0.0.1:2"), up), "127.0.0.1");
  for (const list of ["self,late", "srv+self-late"]) {
    await assert.rejects(addressToward(join(list), up), /\(no late\).*--advertise-address/);
  }
  await assert.rejects(addressToward(join("self,other"), hostAt(undefined)), /no route to 192/);
  // Under systemd, only a transient error is retried.
  await assert.rejects(addressToward(join("other"), hostAt(undefined)), TransientConfigError);
  await assert.rejects(addressToward([], up), (error) => !(error instanceof TransientConfigError));
});

test("addressToward: --join names one of the host's addresses → that one, whichever the route prefers", async () => {
  const own = ["192.0.2.1", "192.0.2.7", "fd00::2"];
  const network = { ...hostAt("192.0.2.1"), hasAddress: (one: string) => own.includes(one) };
  assert.equal(await addressToward(join("other,192.0.2.7"), network), "192.0.2.7");
  assert.equal(await addressToward(join("other,192.0.2.7,192.0.2.1"), network), "192.0.2.1");
  assert.equal(await addressToward(join("[fd00::1],[FD00:0::0002]"), network), "fd00::2");
});

test("lastingAddress: a temporary IPv6 address → the usable one of its interface and prefix", () => {
  const table = [
    "fd000000000000000000000000000001 03 40 00 80     eth1",
    "fd000000000000010000000000000001 02 40 00 80     eth0",
    "fd000000000000000000000000000002 02 40 00 20     eth0",
    "fd000000000000000000000000000003 02 40 00 00     eth0",
    "fd000000000000000000000000000004 02 40 00 80     eth0",
    "fd00000000000000aaaabbbbccccdddd 02 40 00 01     eth0",
    "fd00000000000002aaaabbbbccccdddd 02 40 00 01     eth0",
  ].join("\n");
  assert.equal(lastingAddress("fd00::aaaa:bbbb:cccc:dddd", table), "fd00::3");
  for (const kept of ["fd00::4", "fd00::2:aaaa:bbbb:cccc:dddd", "192.0.2.1"])
    assert.equal(lastingAddress(kept, table), kept);
});

test("nextAddress: moves off an address that is gone, and never to loopback", async () => {
  const cases = [
    ["192.0.2.1", "other", "192.0.2.1", undefined],
    ["192.0.2.1", "other", "192.0.2.9", "192.0.2.9"],
    ["192.0.2.1", "other", undefined, undefined],
    ["192.0.2.1", "self", undefined, undefined],
    ["127.0.0.1", "self", "192.0.2.9", undefined],
    ["127.0.0.1", "self,other", "192.0.2.9", "192.0.2.9"],
  ] as const;
  for (const [current, list, own, expected] of cases) {
    assert.equal(await nextAddress(current, join(list), hostAt(own)), expected);
  }
});

test("nextAddress: an address in --join appears late → moves to it, unless it is a floating one", async () => {
  const [first, late] = ["198.51.100.1", "192.0.2.1"];
  const hasAddress = (one: string) => [first, late].includes(one);
  const [routed, floating] = [late, first].map((source) => ({ ...hostAt(source), hasAddress }));
  assert.equal(await nextAddress(first, join(`${late},other`), hostAt(first)), undefined);
  assert.equal(await nextAddress(first, join(`${late},other`), routed), late);
  assert.equal(await nextAddress(late, join(`${late},other`), routed), undefined);
  assert.equal(await nextAddress(first, join(`${late},${first},other`), routed), undefined);
  assert.equal(await nextAddress(first, join(`${late},unresolved,other`), routed), undefined);
  assert.equal(await nextAddress(first, join(`${late},other`), floating), undefined);
  assert.equal(await nextAddress(first, join(late), routed), undefined);
});
