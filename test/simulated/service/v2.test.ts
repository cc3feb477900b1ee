/** The v2 API of one member, with time, crashes and the other members' features under control. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { HttpChannel, HttpResponse, Logger } from "#io";
import { ClientLoad } from "#load";
import { openV2Api, type V2Api } from "#v2http";
import { openV2Expiry } from "#v2http/expiry";
import { Service } from "./harness.ts";

const QUIET: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  isEnabled: () => false,
  child: () => QUIET,
};

function apiOf({ member, time }: Service, isServed = true): V2Api {
  const peers = { traffic: () => [], trustsCertificates: false };
  const host = { clock: time, timers: time, logger: QUIET };
  const load = new ClientLoad({ ...host, slowMs: 300 });
  return (isServed ? openV2Api : openV2Expiry)({ member, ...peers, ...host, load });
}

function ask(
  service: Service,
  api: V2Api,
  method: string,
  keyAndQuery: string,
  hasLeft = (): boolean => false,
  form = "",
): Promise<HttpResponse> {
  const target = `/v2/keys${keyAndQuery}`;
  const { pathname: path, searchParams: query } = new URL(target, "http://localhost");
  const peer = { address: "127.0.0.1:1", isTls: false };
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  const request = { method, target, path, query, peer, headers, body: Buffer.from(form) };
  const response = api.handle({ ...request, hasLeft, isWebSocket: false, onGone: () => undefined });
  return service.until(response as Promise<HttpResponse>);
}

function attach(response: HttpResponse, hasCapacity: boolean) {
  const client = { chunks: [] as string[], hasCapacity, isEnded: false };
  const channel: HttpChannel = {
    onDrain: undefined,
    onClose: undefined,
    onMessage: undefined,
    write: (text) => client.chunks.push(text) > 0 && client.hasCapacity,
    pause() {},
    resume() {},
    end: () => void (client.isEnded = true),
    abort() {},
  };
  response.stream?.(channel);
  return { client, channel };
}

const bodyOf = (response: HttpResponse) => JSON.parse(response.body.toString());

test("v2: keys survive a crash, and expire on a member without --enable-v2 too (DV-11)", async () => {
  const service = await Service.open();
  const before = apiOf(service);
  await ask(service, before, "PUT", "/kept?value=1");
  await ask(service, before, "PUT", "/brief?value=2&ttl=5");
  await service.crash();
  apiOf(service, false);
  assert.equal(service.member.v2.kindOf("/brief"), "file");
  await service.pass(6_000);
  assert.equal(service.member.v2.kindOf("/brief"), undefined);
  const after = apiOf(service);
  assert.equal(bodyOf(await ask(service, after, "GET", "/kept")).node.value, "1");
  // A restart clears the v2 event history, so a wait from an old index gets error 401.
  const old = bodyOf(await ask(service, after, "GET", "/kept?wait=true&waitIndex=1"));
  assert.deepEqual([old.errorCode, old.index], [401, 3]);
});

test("v2: a slow stream ends without a gap, and a large listing is sent in chunks", async () => {
  const service = await Service.open();
  const api = apiOf(service);
  const slow = attach(
    await ask(service, api, "GET", "/?wait=true&stream=true&recursive=true"),
    false,
  );
  const writes = Array.from(
    { length: 1_010 },
    (_, count) => `/d/${count}?value=${"x".repeat(1_000)}`,
  );
  for (const write of writes) await ask(service, api, "PUT", write);
  slow.client.hasCapacity = true;
  slow.channel.onDrain?.();
  const indexes = slow.client.chunks.map((line) => JSON.parse(line).node.modifiedIndex);
  assert.deepEqual(
    indexes,
    Array.from({ length: 1_002 }, (_, count) => count + 1),
  );
  assert.equal(slow.client.isEnded, true);
  assert.equal(
    bodyOf(await ask(service, api, "GET", "/d/0?wait=true&waitIndex=10")).errorCode,
    401,
  );

  const { client } = attach(await ask(service, api, "GET", "/?recursive=true"), true);
  await ask(service, api, "DELETE", "/d?recursive=true");
  await service.untilTrue(() => client.isEnded);
  assert.ok(client.chunks.length > 3);
  assert.equal(JSON.parse(client.chunks.join("")).node.nodes[0].nodes.length, 1_010);
});

test("v2: the client has left before its write is proposed → the key keeps its value", async () => {
  const service = await Service.open();
  const api = apiOf(service);
  await ask(service, api, "PUT", "/k?value=new");
  await ask(service, api, "PUT", "/k?value=old", () => true);
  assert.equal(bodyOf(await ask(service, api, "GET", "/k")).node.value, "new");
  api.close();
});

test("v2: `wait` with `quorum` → waits for the next change", async () => {
  const service = await Service.open();
  const api = apiOf(service);
  await ask(service, api, "PUT", "/k?value=old");
  const waiting = await ask(service, api, "GET", "/k?wait=true&quorum=true");
  const { client } = attach(waiting, true);
  assert.equal(waiting.body.toString() + client.chunks.join(""), "");
  await ask(service, api, "PUT", "/k?value=new");
  await service.pass(10);
  assert.equal(JSON.parse(client.chunks.join("")).node.value, "new");
});

test("v2: a watch from a past index → the events that a live watch got, without hidden keys", async () => {
  const service = await Service.open();
  const api = apiOf(service);
  const watch = async (key: string, query: string) =>
    attach(await ask(service, api, "GET", `${key}?wait=true&stream=true&${query}`), true).client;
  const keysOf = ({ chunks }: { chunks: string[] }): string[] =>
    chunks
      .join("")
      .split("\n")
      .flatMap((line) => (line === "" ? [] : [JSON.parse(line).node.key]));
  const expected = new Map([
    ["/", ["/d/a_b"]],
    ["/d", ["/d/a_b"]],
    ["/d/_h", ["/d/_h/a"]],
    ["/_top", ["/_top"]],
  ]);
  const live = new Map<string, { chunks: string[] }>();
  for (const key of expected.keys()) live.set(key, await watch(key, "recursive=true"));
  for (const key of ["/_top", "/d/_h/a", "/d/_h/_b", "/d/e/_c", "/d/a_b"]) {
    await ask(service, api, "PUT", `${key}?value=1`);
  }
  for (const [key, client] of live) {
    const past = await watch(key, "recursive=true&waitIndex=1");
    await service.pass(10);
    assert.deepEqual(keysOf(client), expected.get(key), `live ${key}`);
    assert.deepEqual(keysOf(past), expected.get(key), `past ${key}`);
  }
});

test("v2: a condition that is misspelled, or that the method lacks → refused, and nothing is written", async () => {
  const service = await Service.open();
  const api = apiOf(service);
  await ask(service, api, "PUT", "/k?value=old");
  const cases = [
    ["PUT", "/k?value=new&prevvalue=other", "", 209],
    ["PUT", "/k", "value=new&prevExists=false", 105],
    ["PUT", "/k", "value=new&prev_exist=false", 209],
    ["PUT", "/k?value=new&prevValue=old&PrevIndex=9", "", 209],
    ["POST", "/d?value=new&prevValue=other", "", 209],
    ["POST", "/d?value=new&prevExist=true", "", 209],
    ["DELETE", "/k?prev_index=9", "", 209],
    ["DELETE", "/k?prevExist=false", "", 209],
    ["DELETE", "/k", "prevvalue=other", 209],
    ["DELETE", "/k", "prevValue=other", 101],
  ] as const;
  for (const [method, target, form, code] of cases) {
    const { errorCode } = bodyOf(await ask(service, api, method, target, undefined, form));
    assert.equal(errorCode, code, `${method} ${target} ${form}`);
  }
  assert.equal(service.member.v2.index, 1);
  // Other unknown parameters, and conditions that ask for nothing more, are accepted.
  const accepted = [
    ["GET", "/k?prevvalue=other", "", "get"],
    ["PUT", "/k?value=new&preview=1", "", "set"],
    ["PUT", "/k?value=new&prevExists=true", "", "update"],
    ["PUT", "/k?value=new&_=1", "", "set"],
    ["POST", "/d?value=new&prevExist=false&prevIndex=0", "", "create"],
    ["DELETE", "/k?prevExist=true", "prevValue=new", "compareAndDelete"],
  ] as const;
  for (const [method, target, form, action] of accepted) {
    assert.equal(bodyOf(await ask(service, api, method, target, undefined, form)).action, action);
  }
});
