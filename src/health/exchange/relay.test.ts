import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER_REPORT_PATH } from "#assessment";
import { fakeLogger } from "#fakes";
import { ConnectionGate, listen, openHttpClient } from "#host";
import { type HttpHandler, type HttpStreamHandler, plainResponse } from "#io";
import { Relay, relayedRoutes } from "./relay.ts";

const OLD: HttpStreamHandler = (_, response) => response.send(404, {}, "404\n");
const ECHO: HttpHandler = async ({ peer, headers }) =>
  plainResponse(200, JSON.stringify({ peer, headers }));

test("relay: the first member that can answer sees the client, whose password never leaves TLS", async (t) => {
  const logger = fakeLogger();
  const gate = new ConnectionGate(100, logger);
  const http = openHttpClient({});
  t.after(() => http.close());
  const urls: string[] = [];
  let revoked = "";
  let certificateCommonName: string | undefined = "standby";
  const member = relayedRoutes(ECHO, ({ chain }) => chain.find((one) => one === revoked), OLD);
  const certified: HttpStreamHandler = (request, response) =>
    member(
      { ...request, peer: { address: "standby:1", isTls: true, certificateCommonName } },
      response,
    );
  for (const streams of [OLD, certified]) {
    const [listener] = await listen({ urls: ["http://127.0.0.1:0"], gate, logger, streams });
    t.after(() => listener.close().then(() => gate.destroyAll()));
    urls.push(listener.url);
  }
  const relay = new Relay(
    http,
    () => urls,
    () => ["leaf"],
    true,
  );
  const routes = relay.withClusterReport(relay.unlessRefused(ECHO));
  const peer = { address: "client:1", isTls: true, certificateCommonName: "zoë" };
  const ask = async (headers = {}, path = CLUSTER_REPORT_PATH) => {
    const request = { method: "GET", path, query: new URLSearchParams() };
    return String((await routes({ ...request, peer, headers })).body);
  };
  const forged = { "x-holdfast-client": btoa('{"address":"","isTls":true,"name":"root"}') };
  assert.deepEqual(JSON.parse(await ask(forged)), { peer, headers: {}, isRelayed: true });
  assert.match(await ask({ authorization: "token" }), /not sent to a peer port without TLS/);
  assert.match((await Promise.all(Array.from({ length: 9 }, () => ask())))[8], /too many/);
  certificateCommonName = undefined;
  assert.deepEqual(JSON.parse(await ask()).peer, { address: "standby:1", isTls: true });
  urls.reverse();
  assert.match(await ask({}, "/fleet/status"), /client:1/);
  revoked = "leaf";
  assert.match(await ask(), /^a member refuses this client: leaf/);
  assert.match(await ask({}, "/fleet/status"), /^a member refuses/);
  urls.shift();
  assert.match(await ask({}, "/fleet/status"), /client:1/);
  assert.match(await ask(), /cannot ask a member: .*status 404/);
});

test("relay: peers are not verified → a password that came over TLS is not sent to them", async () => {
  const http = openHttpClient({});
  const relay = new Relay(
    http,
    () => ["https://127.0.0.1:0"],
    () => [],
    false,
  );
  const { body } = await relay.withClusterReport(ECHO)({
    ...{ method: "GET", path: CLUSTER_REPORT_PATH, query: new URLSearchParams() },
    ...{ peer: { address: "client:1", isTls: true }, headers: { authorization: "token" } },
  });
  http.close();
  assert.match(String(body), /not sent to an unverified peer/);
});
