import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeLogger } from "#fakes";
import { type Dns, JoinAddresses, parseJoinEntry } from "./join-addresses.ts";

const OWN = { scheme: "https", port: 2380 };

test("--join: URLs, addresses, names with several addresses and SRV records; DNS may fail", async () => {
  let isDown = false;
  const known =
    <T>(records: Record<string, T>) =>
    async (name: string): Promise<T> =>
      (isDown ? undefined : records[name]) ?? Promise.reject(new Error(`no ${name}`));
  const dns: Dns = {
    addresses: known({ one: ["10.0.0.1"], many: ["10.0.0.2", "fd00::2"] }),
    services: known({ "_peer._tcp.test": [{ name: "a.test.", port: 7 }] }),
  };
  const warnings: string[] = [];
  const logger = fakeLogger({ warn: (text: string) => void warnings.push(text) });
  const texts = [
    "http://10.0.0.9:80/",
    "::1",
    "[::1]:9",
    "one",
    "many:1",
    "srv+_peer._tcp.test",
    "unix://a:1",
    "gone",
  ];
  const entries = texts.map((text) => parseJoinEntry(text, OWN));
  const join = new JoinAddresses({ entries, isLocalFleet: false, dns, logger });
  const urls = (): string[] => join.listings.flatMap((listing) => listing.urls).sort();
  const expected = [
    ...["http://10.0.0.9:80", "https://10.0.0.2:1", "https://[::1]:2380", "https://[::1]:9"],
    ...[
      "https://[fd00::2]:1",
      "https://a.test:7",
      "https://many:1",
      "https://one:2380",
      "unix://a:1",
    ],
  ];
  await join.refresh();
  await join.refresh();
  assert.deepEqual(urls(), expected);
  assert.equal(warnings.length, 1);
  isDown = true;
  await join.refresh();
  assert.deepEqual(urls(), expected);
});

test("--join: a malformed entry is named", () => {
  for (const text of [
    "m1=http://a:1",
    "ftp://a",
    "a:99999",
    "a:0",
    "a b",
    "srv+a:1",
    "http://a/path",
  ]) {
    assert.throws(() => parseJoinEntry(text, OWN), { message: /^--join: cannot read/ }, text);
  }
});

test("--join: counts hosts, not URLs", async () => {
  const records: Record<string, string[]> = {
    dual: ["10.0.0.1", "fd00::1"],
    pool: ["10.0.0.2", "10.0.0.3", "10.0.0.4", "fd00::2"],
    self: ["127.0.1.1"],
  };
  const dns: Dns = {
    addresses: async (name) => records[name] ?? Promise.reject(new Error(`no ${name}`)),
    services: async (query) =>
      query === "late"
        ? Promise.reject(new Error("no answer"))
        : ["a.", "b."].map((name) => ({ name, port: 2380 })),
  };
  const logger = fakeLogger();
  for (const [list, hosts] of [
    ["dual", 1],
    ["pool", 3],
    ["self", 0],
    ["late,dual", 2],
    ["late", Number.NaN],
    ["srv+late,dual", Number.NaN],
    ["srv+all", 2],
    ["dual,dual:2380", 1],
  ] as const) {
    const entries = list.split(",").map((text) => parseJoinEntry(text, OWN));
    const join = new JoinAddresses({ entries, isLocalFleet: false, dns, logger });
    await join.refresh();
    assert.equal(
      join.listings.reduce((sum, listing) => sum + (listing.hosts ?? Number.NaN), 0),
      hosts,
      list,
    );
  }
});
