/** CoreDNS answers from Holdfast through its `etcd` plugin. It has no upstream. Long suite only. */
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "#client";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  Background,
  poll,
  start,
  temporaryDirectory,
  UNDER_TEST,
} from "../../support/harness/process.ts";
import { skipWithout } from "../../support/harness/programs.ts";

const KEY = "/skydns/test/shop/web";
const NAME = "web.shop.test";

test("CoreDNS: records are added, changed and removed → the answers follow, also after a restart", {
  skip: SKIP_UNLESS_LONG || skipWithout("coredns"),
}, async (t) => {
  const dataDirectory = temporaryDirectory("coredns-member");
  let server = await start(UNDER_TEST, { dataDirectory });
  t.after(() => server.dispose());
  const client = connect({ endpoints: [server.url] });
  t.after(() => client.close());
  await client.kv.put(`${KEY}/a`, JSON.stringify({ host: "192.0.2.1", port: 8080 }));

  const port = await freePort();
  const corefile = join(temporaryDirectory("coredns"), "Corefile");
  writeFileSync(corefile, `test:${port} {\nbind 127.0.0.1\netcd {\nendpoint ${server.url}\n}\n}\n`);
  const coredns = new Background("coredns", ["-conf", corefile]);
  t.after(() => coredns.end());
  // It prints its zones once it listens.
  await coredns.until((text) => text.includes(`test.:${port}`));
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${port}`]);
  const addresses = async () => (await resolver.resolve4(NAME)).sort();

  assert.deepEqual(await addresses(), ["192.0.2.1"]);
  const services = await resolver.resolveSrv(NAME);
  assert.deepEqual(
    services.map((service) => `${service.name}:${service.port}`),
    [`a.${NAME}:8080`],
  );

  const lease = await client.lease.grant(600);
  await client.kv.put(`${KEY}/b`, JSON.stringify({ host: "192.0.2.2" }), { lease: lease.id });
  assert.deepEqual(await addresses(), ["192.0.2.1", "192.0.2.2"]);
  await client.lease.revoke(lease.id);
  assert.deepEqual(await addresses(), ["192.0.2.1"]);

  await server.kill();
  server = await start(UNDER_TEST, { dataDirectory, ports: server.ports });
  await client.kv.put(`${KEY}/a`, JSON.stringify({ host: "192.0.2.3" }));
  await poll("CoreDNS has reconnected", () => addresses().then(Boolean, () => false));
  assert.deepEqual(await addresses(), ["192.0.2.3"]);

  await client.kv.delete(`${KEY}/a`);
  await assert.rejects(addresses(), { code: "ENOTFOUND" });
});
