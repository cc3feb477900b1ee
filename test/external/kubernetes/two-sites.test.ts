/** A real kube-apiserver at each of two sites. Long suite only. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import type { Host } from "../../process/fleet/harness.ts";
import { startTwoSites } from "../../process/fleet/two-sites.ts";
import {
  type KubeCall,
  startApiserver,
  whyNoApiserver,
} from "../../support/harness/kube-apiserver.ts";
import { poll } from "../../support/harness/process.ts";

const MAPS = "/api/v1/namespaces/default/configmaps";
const WAIT_TIMEOUT_MS = 180_000;

test("kube-apiserver: works through a switchover, and recovers from the loss of the voters' site", {
  skip: whyNoApiserver(),
}, async (t) => {
  const sites = await startTwoSites(t, 3);
  const serve = (hosts: Host[]) => startApiserver(t, hosts.map(({ clientUrl: url }) => url).join());
  const [east, west] = [await serve(sites.east), await serve(sites.west)];
  const created: string[] = [];
  let [retries, longestMs] = [0, 0];
  /** As a controller does, it repeats a request that failed. */
  const create = async (call: KubeCall, name: string): Promise<void> => {
    const startMs = performance.now();
    const isStored = async (): Promise<boolean> => {
      const { status } = await call(MAPS, { metadata: { name, labels: { test: "yes" } } });
      retries += Number(status !== 201);
      return status === 201 || status === 409;
    };
    await poll(`the creation of ${name}`, isStored, WAIT_TIMEOUT_MS);
    longestMs = Math.max(longestMs, performance.now() - startMs);
    created.push(name);
  };
  /** Revision 0 reads the watch cache, which has only what its watch has delivered. */
  const isCached = (call: KubeCall) => async (): Promise<boolean> => {
    const { status, body } = await call(`${MAPS}?resourceVersion=0&labelSelector=test`);
    const { items = [] } = (status === 200 ? JSON.parse(body) : {}) as { items?: unknown[] };
    return items.length === created.length;
  };
  await create(west, "through-replicas");

  let isOver = false;
  const writers = Object.entries({ east, west }).map(async ([site, call]) => {
    for (let at = 0; !isOver; at += 1) await create(call, `${site}-${at}`).then(() => delay(100));
  });
  await sites.switchOver().finally(() => (isOver = true));
  await Promise.all(writers);
  t.diagnostic(`${created.length} objects, ${retries} retries, slowest ${longestMs.toFixed(0)} ms`);
  await sites.settledAt(sites.west);
  for (const call of [east, west]) await poll("the watch cache", isCached(call), WAIT_TIMEOUT_MS);

  await Promise.all(sites.west.map((host) => host.kill()));
  await sites.recover(sites.east);
  await create(east, "after-the-recovery");
  await poll("the watch cache at the surviving site", isCached(east), WAIT_TIMEOUT_MS);
  sites.west.forEach(sites.start);
  await sites.settledAt(sites.east);
  await create(west, "after-the-return");
  for (const call of [east, west]) {
    await poll("the watch cache", isCached(call), WAIT_TIMEOUT_MS);
    await poll("readiness", async () => (await call("/readyz")).status === 200, WAIT_TIMEOUT_MS);
  }
  assert.ok(created.length > 5);
});
