/** The v2 API and the v2 commands of ctl, compared with Debian's etcd 3.4 and its etcdctl. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Prng } from "#base";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import {
  fetchJson,
  type Json,
  type JsonAnswer,
  openLines,
  v2,
} from "../../support/harness/http-api.ts";
import { randomRuns, SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import {
  holdfastCommand,
  numberFromEnv,
  run,
  type Server,
  start,
} from "../../support/harness/process.ts";

const { skip, etcdctl } = etcdBinaries("3.4");
const REQUESTS = numberFromEnv("V2_REQUESTS", randomRuns(800, 10_000));

const servers: Server[] = [];
before(async () => {
  if (skip !== false) return;
  const flags = ["--enable-v2", "--unsafe-no-fsync"];
  servers.push(await start("etcd", { series: "3.4", flags }));
  servers.push(await start("holdfast", { flags }));
  // etcd's v2 index also counts membership changes, so write until Holdfast's has caught up.
  const [theirs = "", ours = ""] = servers.map(({ url }) => url);
  const index = (await v2(theirs, "PUT", "/_start")).body.node.modifiedIndex;
  while ((await v2(ours, "PUT", "/_start")).body.node.modifiedIndex < index);
});
after(() => Promise.all(servers.map((server) => server.dispose())));

/** Masks expiration times, reduces TTLs to long or short, and sorts listings by key. */
function comparable(json: Json): Json {
  return JSON.parse(JSON.stringify(json ?? null), (name, value) => {
    if (name === "expiration") return Number.isFinite(Date.parse(value));
    if (name === "ttl") return value > 50_000 ? "long" : "short";
    return name === "nodes" && value?.sort
      ? value.sort((a: Json, b: Json) => (a.key < b.key ? -1 : 1))
      : value;
  });
}

function summary({ status, body, headers }: JsonAnswer): Json {
  const names = ["x-etcd-cluster-id", "x-raft-index", "x-raft-term"].filter((name) =>
    headers.has(name),
  );
  return comparable({ status, body, index: headers.get("x-etcd-index"), names });
}

async function same(what: string, ask: (url: string) => Promise<Json>): Promise<Json> {
  const [theirs, ours] = await Promise.all(servers.map(({ url }) => ask(url)));
  assert.deepEqual(ours, theirs, what);
  return theirs;
}

function randomRequest(prng: Prng, index: number): [string, string, Record<string, string>] {
  const names = Array.from({ length: prng.pick([0, 1, 1, 1, 2, 2, 2, 3]) }, () =>
    prng.pick(["a", "b", "_h", "%C3%A9"]),
  );
  const method = prng.pick(["PUT", "PUT", "PUT", "GET", "GET", "DELETE", "DELETE", "POST", "HEAD"]);
  const options: [string, number, string[]][] = [
    ["value", 0.6, ["x", "y", "", "é &=+<\n"]],
    ["dir", 0.2, ["true", "1", "false"]],
    ["recursive", 0.25, ["true"]],
    ["sorted", 0.2, ["true"]],
    ["quorum", 0.2, ["true"]],
    ["ttl", 0.25, ["100000", "40000", ""]],
    ["refresh", 0.1, ["true"]],
    ["prevExist", 0.25, ["true", "false"]],
    ["prevValue", 0.12, ["x", "y"]],
    ["prevIndex", 0.1, [String(index), String(index - 1), "0"]],
    ["noValueOnSuccess", 0.05, ["true"]],
    [
      prng.pick(["ttl", "prevIndex", "waitIndex", "dir", "prevExist", "refresh", "stream"]),
      0.04,
      ["no", "-1"],
    ],
    ["prevValue", 0.01, [""]],
  ];
  const chosen = options.filter(([, chance]) => prng.chance(chance));
  return [
    method,
    `/${names.join("/")}`,
    Object.fromEntries(chosen.map(([name, , values]) => [name, prng.pick(values)])),
  ];
}

/** An intended difference: etcd ignores these conditions, and Holdfast refuses them. */
function dropIgnoredConditions(method: string, parameters: Record<string, string>): void {
  const { prevExist, prevIndex, prevValue } = parameters;
  if (method === "DELETE" && prevExist === "false") delete parameters["prevExist"];
  if (method !== "POST") return;
  if (prevExist === "true") delete parameters["prevExist"];
  if (Number(prevIndex) > 0) delete parameters["prevIndex"];
  if (prevValue !== "") delete parameters["prevValue"];
}

/** An intended difference: etcd's past events include hidden keys, so those are skipped there. */
async function pastEvent(url: string, key: string, wait: Record<string, string>): Promise<Json> {
  const answer = await v2(url, "GET", key, wait);
  const { node } = answer.body;
  if (url !== servers[0]?.url || !node?.key?.includes("/_")) return summary(answer);
  return pastEvent(url, key, { ...wait, waitIndex: String(node.modifiedIndex + 1) });
}

test("v2: random requests get etcd's status, headers and JSON (V2-01 to V2-17)", {
  skip,
}, async () => {
  const prng = new Prng(numberFromEnv("V2_SEED", 1));
  const outcomes = new Set<unknown>();
  let index = 0;
  let written: Json;
  for (let count = 0; count < REQUESTS; count += 1) {
    const request = randomRequest(prng, index);
    // prevIndex and prevValue rarely match a random key, so sometimes use a key just written.
    if (written !== undefined && prng.chance(0.3)) {
      request[1] = encodeURI(written.key);
      request[2][prng.pick(["prevIndex", "prevValue"])] ??= String(written.modifiedIndex);
    }
    dropIgnoredConditions(request[0], request[2]);
    const answer = await same(`request ${count}: ${JSON.stringify(request)}`, async (url) =>
      summary(await v2(url, ...request)),
    );
    index = Math.max(index, Number(answer.index));
    if (answer.body.node?.value !== undefined) written = answer.body.node;
    outcomes.add(answer.body.action ?? answer.body.errorCode);
  }
  for (const outcome of [
    "set",
    "create",
    "update",
    "compareAndSwap",
    "compareAndDelete",
    "delete",
    100,
    101,
    102,
    104,
    105,
    107,
    209,
  ]) {
    assert.ok(outcomes.has(outcome), `${outcome} never occurred`);
  }
  // These writes guarantee that every waiting request gets an event.
  for (const key of ["/a", "/b"]) {
    await same("delete", async (url) =>
      summary(await v2(url, "DELETE", key, { recursive: "true" })),
    );
    await same("set", async (url) => summary(await v2(url, "PUT", `${key}/a`)));
    await same("delete", async (url) =>
      summary(await v2(url, "DELETE", key, { recursive: "true" })),
    );
  }
  for (let count = 0; count < 60; count += 1) {
    const key = prng.pick(["/a", "/b", "/a/a", "/b/a"]);
    const waitIndex = String(index - (prng.uint32() % 100));
    const wait = { wait: "true", waitIndex, recursive: prng.pick(["true", "false"]) };
    await same(`${key} ${JSON.stringify(wait)}`, (url) => pastEvent(url, key, wait));
  }
});

test("v2: waiting clients get the same events, expiry included (V2-18, V2-19)", {
  skip,
}, async () => {
  await same("events", async (url) => {
    const wait = (query: string) => openLines(`${url}/v2/keys/${query}&wait=true`);
    const stream = await wait("w?recursive=true&stream=true");
    const hidden = await wait("w/_h?");
    await v2(url, "PUT", "/w/_h", { value: "hidden" });
    await v2(url, "PUT", "/w/d/k", { value: "1", ttl: "100000" });
    const inside = await wait("w/d/k?");
    await v2(url, "PUT", "/w/d/k", { refresh: "true", ttl: "100000", prevExist: "true" });
    await v2(url, "PUT", "/w/d", { dir: "true", prevExist: "true", ttl: "1" });
    const seen = [await hidden.next(), await hidden.next(), await inside.next()];
    for (let count = 0; count < 3; count += 1) seen.push(await stream.next());
    stream.close();
    // What is left of a TTL at its expiry depends on timing.
    for (const event of seen) if (event?.action === "expire") delete event.prevNode.ttl;
    return comparable(seen);
  });
});

test("v2: members, machines, statistics and malformed requests (V2-30 to V2-38)", {
  skip,
}, async () => {
  const shape = (json: Json): Json =>
    typeof json === "object"
      ? Object.fromEntries(Object.entries(json).map(([name, value]) => [name, shape(value)]))
      : typeof json;
  const json = { "content-type": "application/json" };
  const form = { "content-type": "application/x-www-form-urlencoded" };
  const requests: [string, RequestInit?][] = [
    ...["members", "members/leader", "members/x", "machines", "nothing", "auth/enable"].map(
      (path): [string] => [path],
    ),
    ...["stats/self", "stats/leader", "stats/store", "keys/k?a=%zz", "keys/k?a;b"].map(
      (path): [string] => [path],
    ),
    ["keys/k", { method: "PATCH" }],
    ["keys/k?wait=true", { method: "PUT" }],
    ["keys/k", { method: "PUT", headers: form, body: "value=%" }],
    ["members", { method: "POST", body: "{}" }],
    ["members", { method: "POST", headers: json, body: "{" }],
    ["members", { method: "POST", headers: json, body: '{"peerURLs":["ftp://127.0.0.1:1"]}' }],
    ["members/123", { method: "DELETE" }],
    ["members/123", { method: "PUT", headers: json, body: '{"peerURLs":["http://127.0.0.1:1"]}' }],
  ];
  for (const [path, init] of requests) {
    await same(`${path} ${JSON.stringify(init)}`, async (url) => {
      const { status, body } = await fetchJson(`${url}/v2/${path}`, init);
      return [status, path.startsWith("keys") ? body : shape(body)];
    });
  }
});

test("v2: the key commands of ctl print what etcdctl prints", { skip }, async (t) => {
  const lines = [
    ...[
      "set /c/k one",
      "mk /c/k two",
      "-o json set --swap-with-value one /c/k é",
      "-o extended update /c/k three",
    ],
    ...["mkdir /c/d", "ls --sort -r -p /c", "get /c", "rm /c/k", "-o json get /c/k"],
  ];
  const more = [
    "mk --in-order /c/q job",
    "setdir /c/e",
    "updatedir /c/e",
    "rmdir /c/e",
    "-o json ls --sort /c",
    "rm /c",
    "rm -r /c",
    "get",
  ];
  const [theirs, ours] = servers as [Server, Server];
  const { index } = await same("index", async (url) => summary(await v2(url, "GET", "/_start")));
  const { program, args } = holdfastCommand();
  const env = { ETCDCTL_API: "2" };
  const compare = async (line: string): Promise<void> => {
    const words = line.split(" ");
    const [expected, actual] = await Promise.all([
      run(etcdctl, ["--endpoints", theirs.url, ...words], { env }),
      run(program, [...args, "ctl", "--endpoints", ours.url, ...words], { env }),
    ]);
    assert.deepEqual(actual, expected, line);
  };
  for (const line of lines) await compare(line);
  await t.test("queues and directories", { skip: SKIP_UNLESS_LONG }, async () => {
    for (const line of more) await compare(line);
  });
  await compare(`watch -r --after-index ${Number(index) + 1} /c`);
});
