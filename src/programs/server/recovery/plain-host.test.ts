import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeLogger } from "#fakes";
import type { HttpBody, HttpClient, HttpHeaders } from "#io";
import { type HostFacts, memberUrlsOf } from "#recovery";
import { factsRoutes } from "#supervisor";
import { rows, successor, voter } from "../../../../test/support/fixtures/fleet-reports.ts";
import { lineageOf } from "../../../../test/support/fixtures/lineage.ts";
import { openDirectory } from "./plain-host.ts";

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
  const config = { ...urls, flags: { "election-timeout": 100 } };
  const directory = openDirectory({ request, close: ignore }, config, fakeLogger());
  directory.local = { report: () => SELF, isStranger: () => true, wake: ignore };
  const handle = factsRoutes(directory, (_, response) => response.send(404, {}));
  const poll = async (self: HostFacts, isUrgent = false): Promise<HostFacts[]> => {
    const former = self.member?.record?.formerUrls ?? [];
    await directory.poll(self, { listed: memberUrlsOf(self), former, isUrgent });
    return directory.others();
  };
  const get = (headers: HttpHeaders) =>
    new Promise<number>((send) => {
      const head = { method: "GET", path: "/members/facts", query: new URLSearchParams(), headers };
      const unused = { writeHead: ignore, write: () => true, end: ignore, destroy: ignore };
      void handle(
        { ...head, body: bodyOf(""), peer: { address: "x", isTls: false } },
        { ...unused, send, events: undefined, bufferedBytes: 0 },
      );
    });
  return { poll, asked, get, callFrom: (url: string) => get({ "x-holdfast-facts-from": url }) };
}

test("directory: a request without the header, as from a browser → gets no facts", async () => {
  const { get, callFrom } = setUp();
  assert.deepEqual([await get({}), await callFrom("-")], [404, 200]);
});

test("directory: a stranger reports the address of another host → it does not count", async () => {
  const { poll, callFrom } = setUp();
  await callFrom("http://x:2380");
  assert.deepEqual(await poll(SELF), []);
  await callFrom("http://b:2380");
  assert.equal((await poll(SELF)).length, 1);
});

test("directory: strangers name many URLs → 64 are asked, and none in plain text from a TLS host", async () => {
  const { poll, asked, callFrom } = setUp();
  for (let count = 0; count < 80; count += 1) await callFrom(`http://x${count}:2380`);
  await poll({ ...SELF, peerUrls: ["https://a:2380"] });
  assert.equal(asked.length, 0);
  await poll(SELF);
  assert.equal(asked.length, 64);
});

test("directory: a host is registered with TLS → it asks in plain text only if it listens and advertises so", async () => {
  for (const schemes of ["http http", "http https", "https http"]) {
    const { poll, asked, callFrom } = setUp(undefined, schemes.split(" "));
    await callFrom("http://b:2380");
    await poll({ ...SELF, peerUrls: ["https://a:2380"] });
    assert.equal(asked.length, Number(schemes === "http http"), schemes);
  }
});

function recovered(name: string, members = name) {
  const host = successor(name, lineageOf("a:5"));
  const record = { ...host.member.record, formerUrls: ["http://a:2380", "http://b:2380"] };
  const member = { ...host.member, members: rows(members), record };
  return { ...host, boot: undefined, cluster: { id: name, incarnation: name }, member };
}

test("directory: a former member was recovered too → it counts, and its new peers are asked", async () => {
  const { poll, asked } = setUp(recovered("b", "be"));
  assert.equal((await poll(recovered("a"))).length, 1);
  assert.equal(asked.at(-1), "http://e:2380 http://a:2380");
});

test("directory: the former cluster runs and never calls → it is left alone", async () => {
  const { poll, asked } = setUp();
  assert.deepEqual(await poll(recovered("a"), true), []);
  assert.deepEqual(asked, ["http://b:2380 -"]);
});

test("directory: a host that a recovered cluster has removed is recovered in turn → neither counts the other", async () => {
  for (const names of ["ab", "ba"]) {
    const [parent, child] = Array.from(names, (name) => recovered(name));
    const chain = [...parent.member.record.predecessors, parent.cluster];
    Object.assign(child.member.record, { predecessors: chain, unsettled: chain });
    const [a, b] = names === "ab" ? [parent, child] : [child, parent];
    assert.deepEqual(await setUp(b).poll(a, true), []);
  }
});
