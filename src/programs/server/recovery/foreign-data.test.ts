import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { fakeLogger } from "#fakes";
import { openHttpClient } from "#host";
import { resolveConfig } from "../config/server-config.ts";
import { bindPeerPorts } from "../listeners/peer-ports.ts";
import { recordEarlyCallers } from "./early-callers.ts";
import { areFlagsForeign } from "#recovery";
import { refuseForeignMember } from "./foreign-data.ts";

const [OLD_A, OLD_B, NEW_A, NEW_B] = [1, 2, 3, 4].map((port) => `http://127.0.0.1:${port}`) as [
  string,
  string,
  string,
  string,
];

/** Starts member 1, whose data lists `stored`, at NEW_A with `configured` as --initial-cluster. */
async function start(t: TestContext, stored: string[], configured: string[]): Promise<void> {
  const members = stored.map((url, at) => ({
    ...{ id: BigInt(at + 1), name: url, peerUrls: [url], clientUrls: [], isLearner: false },
  }));
  const http = openHttpClient({});
  t.after(() => http.close());
  const initialCluster = configured.map((url) => ({ name: url, peerUrls: [url] }));
  await refuseForeignMember(
    { dataDirectory: "/data", initialCluster, advertisePeerUrls: [NEW_A] },
    { id: 1n, members },
    http,
  );
}

/** The URL of a stub peer whose member list has member 1 at `url`. */
async function peerListing(t: TestContext, url: string): Promise<string> {
  const list = JSON.stringify([{ id: 1, name: "a", peerURLs: [url] }]);
  const server = createServer((_request, response) =>
    response.writeHead(200, { "x-etcd-cluster-id": "9" }).end(list),
  );
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("refuseForeignMember: the flags name only other addresses than the data → the copy does not start", async (t) => {
  for (const peer of [OLD_B, await peerListing(t, OLD_A)]) {
    await assert.rejects(
      start(t, [OLD_A, peer], [NEW_A, NEW_B]),
      /--initial-cluster names none of these/,
    );
  }
});

test("refuseForeignMember: a member that has moved, or has outdated flags → it starts", async (t) => {
  await start(t, [OLD_A, OLD_B], [NEW_A, OLD_B.replace("http", "https")]);
  await start(t, [OLD_A, OLD_B], [NEW_A]);
  await start(t, [OLD_A], [NEW_A, NEW_B]);
  await start(t, [OLD_A, await peerListing(t, NEW_A)], [NEW_A, NEW_B]);

  const { config } = resolveConfig(new Map([["listen-peer-urls", "http://127.0.0.1:0"]]));
  const ports = await bindPeerPorts(config, fakeLogger());
  t.after(() => ports.close());
  recordEarlyCallers(ports);
  await start(t, [...ports.urls, OLD_B], [NEW_A, NEW_B]);
});

test("areFlagsForeign: a copy at other addresses, with a malformed --initial-cluster → true", (t) => {
  const directory = mkdtempSync(`${tmpdir()}/holdfast-foreign-`);
  t.after(() => rmSync(directory, { recursive: true }));
  mkdirSync(`${directory}/member/snap`, { recursive: true });
  writeFileSync(`${directory}/member/snap/db`, "");
  const flags = { "data-dir": directory, "initial-cluster": `a=${NEW_A},b=typo` };
  const { config } = resolveConfig(new Map(Object.entries(flags)));
  const members = [OLD_A, OLD_B].map((url) => ({ peerUrls: [url] }));
  assert.equal(areFlagsForeign(config, members), true);
});
