import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeLogger } from "#fakes";
import type { HttpBody, HttpClient, HttpHeaders } from "#io";
import { rows, successor, voter } from "../../../../test/support/fixtures/fleet-reports.ts";
import { lineageOf } from "../../../../test/support/fixtures/lineage.ts";
import { PeerFacts } from "./peer-facts.ts";

const SELF = voter("a", lineageOf("a:5"), { members: rows("a") });
const ignore = (): void => undefined;

function bodyOf(text: string): HttpBody {
  const start: HttpBody["start"] = (events) => {
    events.onData(Buffer.from(text));
    events.onEnd({});
  };
  return { start, pause: ignore, resume: ignore, destroy: ignore };
}

/** Every URL responds with the facts of the host b. */
function setUp(b = voter("b", lineageOf("a:5")), [listen, advertise] = ["https", "https"]) {
  const asked: string[] = [];
  const request: HttpClient["request"] = ({ url, headers }) => {
    asked.push(`${url} ${headers["x-holdfast-facts-from"]}`);
    const body = bodyOf(JSON.stringify(b));
    return Promise.resolve({ status: 200, headers: {}, body });
  };
  const urls = {
    listenPeerUrls: [`${listen}://0.0.0.0:2380`],
    advertisePeerUrls: [`${advertise}://a:2380`],
  };
  const facts = new PeerFacts({ request, close: ignore }, urls, 100, fakeLogger());
  facts.local = { report: () => SELF, isStranger: () => true, wake: ignore };
  const handle = facts.routes((_, response) => response.send(404, {}));
  const get = (headers: HttpHeaders) =>
    new Promise<number>((send) => {
      const head = { method: "GET", path: "/members/facts", query: new URLSearchParams(), headers };
      const unused = { writeHead: ignore, write: () => true, end: ignore, destroy: ignore };
      void handle(
        { ...head, body: bodyOf(""), peer: { address: "x", isTls: false } },
        { ...unused, send, events: undefined, bufferedBytes: 0 },
      );
    });
  return { facts, asked, get, callFrom: (url: string) => get({ "x-holdfast-facts-from": url }) };
}

test("PeerFacts: a request without the header, as from a browser → gets no facts", async () => {
  const { get, callFrom } = setUp();
  assert.deepEqual([await get({}), await callFrom("-")], [404, 200]);
});

test("PeerFacts: a stranger reports the address of another host → it does not count", async () => {
  const { facts, callFrom } = setUp();
  await callFrom("http://x:2380");
  assert.deepEqual((await facts.poll(SELF, [], false)).others, []);
  await callFrom("http://b:2380");
  assert.equal((await facts.poll(SELF, [], false)).others.length, 1);
});

test("PeerFacts: strangers name many URLs → 32 are asked, and none in plain text from a TLS host", async () => {
  const { facts, asked, callFrom } = setUp();
  for (let count = 0; count < 40; count += 1) await callFrom(`http://x${count}:2380`);
  await facts.poll({ ...SELF, peerUrls: ["https://a:2380"] }, [], false);
  assert.equal(asked.length, 0);
  await facts.poll(SELF, [], false);
  assert.equal(asked.length, 32);
});

test("PeerFacts: a host is registered with TLS → it asks in plain text only if it listens and advertises so", async () => {
  for (const schemes of ["http http", "http https", "https http"]) {
    const { facts, asked, callFrom } = setUp(undefined, schemes.split(" "));
    await callFrom("http://b:2380");
    await facts.poll({ ...SELF, peerUrls: ["https://a:2380"] }, [], false);
    assert.equal(asked.length, Number(schemes === "http http"), schemes);
  }
});

function recovered(name: string, members = name) {
  const host = successor(name, lineageOf("a:5"));
  const record = { ...host.member.record, formerUrls: ["http://a:2380", "http://b:2380"] };
  const member = { ...host.member, members: rows(members), record };
  return { ...host, cluster: { id: name, incarnation: name }, member };
}

test("PeerFacts: a former member was recovered too → it counts, and its new peers are asked", async () => {
  const { facts, asked } = setUp(recovered("b", "be"));
  assert.equal((await facts.poll(recovered("a"), SELF.peerUrls, false)).others.length, 1);
  await facts.poll(recovered("a"), SELF.peerUrls, true);
  assert.equal(asked.at(-1), "http://e:2380 http://a:2380");
});

test("PeerFacts: the former cluster runs and never calls → it is left alone, and a copy does not even ask", async () => {
  const { facts, asked } = setUp();
  await facts.poll(recovered("a"), ["http://copy:2380"], true);
  assert.deepEqual((await facts.poll(recovered("a"), SELF.peerUrls, true)).others, []);
  assert.deepEqual(asked, ["http://b:2380 -"]);
});

test("PeerFacts: a host that a recovered cluster has removed is recovered in turn → neither counts the other", async () => {
  for (const names of ["ab", "ba"]) {
    const [parent, child] = Array.from(names, (name) => recovered(name));
    const chain = [...parent.member.record.predecessors, parent.cluster];
    Object.assign(child.member.record, { predecessors: chain, unsettled: chain });
    const [a, b] = names === "ab" ? [parent, child] : [child, parent];
    assert.deepEqual((await setUp(b).facts.poll(a, SELF.peerUrls, true)).others, []);
  }
});
