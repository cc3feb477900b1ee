/** The clients other than Go's that a row can name. */
import assert from "node:assert/strict";
import { chmodSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { errorText } from "#base";
import { connect } from "#client";
import { startApiserver } from "../../test/support/harness/kube-apiserver.ts";
import { startPatroni } from "../../test/support/harness/patroni.ts";
import { poll, temporaryDirectory } from "../../test/support/harness/process.ts";
import type { Noticed } from "../../test/support/harness/steady-client.ts";
import type { Lab } from "./lab.ts";

const SLOW_MS = 500;
const WATCHES = 6;

export interface Load {
  /** The member that the client uses, if it uses one at a time. That one is made to fail. */
  readonly usedUrl?: string | undefined;
  readonly stop: () => Promise<Noticed>;
}

/** Sends requests at fixed times, however long each takes. */
function pace(perSecond: number, request: (number: number) => Promise<unknown>): Load["stop"] {
  const noticed: Noticed = { requests: 0, slow: 0, failures: {} };
  const calls: Promise<void>[] = [];
  const send = async (): Promise<void> => {
    const sentMs = performance.now();
    try {
      await request(noticed.requests++);
      if (performance.now() - sentMs > SLOW_MS) noticed.slow += 1;
    } catch (error) {
      noticed.failures[errorText(error)] = (noticed.failures[errorText(error)] ?? 0) + 1;
    }
  };
  const startMs = performance.now();
  const timer = setInterval(() => {
    while (calls.length < ((performance.now() - startMs) * perSecond) / 1_000) calls.push(send());
  }, 500 / perSecond).unref();
  return async () => {
    clearInterval(timer);
    await Promise.all(calls);
    return noticed;
  };
}

async function startOwnClient(lab: Lab, endpoints: string[]): Promise<Load> {
  const open = (urls: string[]) => {
    const client = connect({ endpoints: urls, timeoutMs: 5_000 });
    lab.after(() => client.close());
    return client;
  };
  const { kv } = open(endpoints);
  for (let count = 0; count < 100; count += 1) await kv.put("key", "warm");
  let gapMs = 0;
  // A client has one stream for all watches, so each has a client that begins on another member.
  const watches = Array.from({ length: WATCHES }, (_, at) => {
    const client = open([endpoints[at % endpoints.length]!]);
    const watch = client.watch("key");
    let lastMs = performance.now();
    const endGap = (): void => {
      gapMs = Math.max(gapMs, performance.now() - lastMs);
      lastMs = performance.now();
    };
    const read = async (): Promise<void> => {
      await watch.created;
      client.setEndpoints(endpoints);
      for await (const { events } of watch) if (events.length > 0) endGap();
      endGap();
    };
    return { watch, reading: read() };
  });
  const stop = pace(100, (at) => (at % 2 === 0 ? kv.put("key", "x".repeat(400)) : kv.get("key")));
  return {
    async stop() {
      for (const { watch } of watches) watch.cancel();
      await Promise.all(watches.map(({ reading }) => reading));
      return { ...(await stop()), watchGapMs: gapMs };
    },
  };
}

async function startKubernetes(lab: Lab, endpoints: string[]): Promise<Load> {
  const call = await startApiserver(lab, endpoints.join());
  const maps = "/api/v1/namespaces/kube-system/configmaps";
  const create = (name: string) =>
    call(`${maps}?timeout=5s`, { metadata: { name }, data: { text: "x".repeat(400) } });
  await poll("the first ConfigMap", async () => (await create("first")).status === 201);
  const stop = pace(50, async (at) => {
    const { status } = await (at % 2 === 0 ? create(`m${at}`) : call(`${maps}/first?timeout=5s`));
    assert.ok(status === 200 || status === 201, `HTTP status ${status}`);
  });
  return { stop };
}

/** Its requests are a load balancer's checks for the primary, and its lock is the leader key. */
async function startPrimary(lab: Lab, endpoints: string[]): Promise<Load> {
  const directory = temporaryDirectory("patroni");
  chmodSync(directory, 0o777);
  const hosts = endpoints.map((url) => new URL(url).host);
  const node = await startPatroni("first", directory, { etcd3: { hosts } });
  lab.after(node.crash);
  await node.becomes("primary");
  const usedUrl = [...node.log().matchAll(/Selected new etcd server (\S+)/g)].at(-1)?.[1];
  assert.ok(usedUrl !== undefined, `Patroni has not said which member it uses:\n${node.log()}`);
  const stop = pace(2, async () => assert.ok(await node.is("primary"), "not the primary"));
  return {
    usedUrl,
    async stop() {
      // The failure must outlast the leader key's TTL.
      await sleep(10_000);
      return { ...(await stop()), lostLocks: /demot/i.test(node.log()) ? 1 : 0 };
    },
  };
}

export const CLIENTS: Readonly<Record<string, (lab: Lab, urls: string[]) => Promise<Load>>> = {
  "own-client": startOwnClient,
  kubernetes: startKubernetes,
  patroni: startPrimary,
};
