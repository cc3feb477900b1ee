import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeLogger } from "#fakes";
import { systemClock } from "#host";
import { host, urlsOf } from "../../../../test/support/fixtures/fleet-reports.ts";
import { Neighbors } from "./neighbors.ts";

test("neighbors: a host's errors alternate → each is logged once until it has responded", async () => {
  const outcomes = ["timeout", "no route", "timeout", "no route", "", "timeout"];
  const logged: unknown[] = [];
  const transport = async () => {
    const error = outcomes.shift();
    if (error) throw new Error(error);
    return { facts: host("b", { neighbors: [] }), run: "b" };
  };
  const neighbors = new Neighbors({
    ...{ boot: "a", peerUrls: urlsOf("a"), validMs: 1_000, transport, clock: systemClock },
    mayContact: () => true,
    logger: fakeLogger({ warn: (_, fields) => void logged.push(fields?.["error"]) }),
  });
  while (outcomes.length > 0) await neighbors.poll(host("a"), urlsOf("b"), () => false);
  assert.deepEqual(logged, ["timeout", "no route", "timeout"]);
});

const [B, C] = ["b", "c"].flatMap(urlsOf);

/** `hosts` has the facts at each URL. etcd runs at any other. */
function setUp(hosts = {}, unconfirmed: string[] = []) {
  const [asked, warnings] = [[], []] as string[][];
  const neighbors = new Neighbors({
    ...{ boot: "a", peerUrls: urlsOf("a"), validMs: 1_000, clock: systemClock },
    transport: async (url) => (asked.push(url), hosts[url] && { facts: hosts[url], run: "" }),
    mayContact: (url) => !unconfirmed.includes(url) || neighbors.known().includes(url),
    logger: fakeLogger({ warn: (_, fields) => void warnings.push(fields?.["url"]) }),
  });
  neighbors.directory.local = { report: () => host("a"), isStranger: () => true, wake: undefined };
  const poll = (...listed: string[]) => neighbors.poll(host("a"), listed, () => true);
  return { neighbors, directory: neighbors.directory, poll, asked, warnings };
}

test("neighbors: a caller names an unconfirmed URL → it is polled only if that caller is an agent", async () => {
  const { directory, poll, asked } = setUp({ [B]: host("b", { neighbors: [] }) }, [B]);
  directory.calledBy({ id: 2n, peerUrls: [B], incarnation: undefined });
  directory.answer({ from: B, omitsLineage: false });
  await poll();
  assert.deepEqual(asked, []);
  directory.answer({ from: B, isFromAgent: true, omitsLineage: false });
  await poll();
  assert.deepEqual(asked, [B]);
});

test("neighbors: etcd runs at a remembered URL and at a stranger's → only the first is a server, with one warning", async () => {
  const { neighbors, directory, poll, warnings } = setUp();
  directory.learn(B, true);
  directory.calledBy({ id: 3n, peerUrls: [C], incarnation: undefined });
  await poll();
  await poll();
  assert.deepEqual([neighbors.servers(), warnings], [[B], [B]]);
});

test("neighbors: an agent responds at an alias, and etcd at the URL that it advertises → it does not count", async () => {
  const { neighbors, poll } = setUp({ [C]: host("b", { neighbors: [] }) });
  await poll(C);
  assert.deepEqual(neighbors.reports(), []);
});
