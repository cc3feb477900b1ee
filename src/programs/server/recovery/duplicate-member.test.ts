import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { openHttpClient } from "#host";
import { refuseRunningMember } from "./duplicate-member.ts";

const OWN = 0xcafen;

/** Starts a stub peer that responds with `status` and `memberId`, and returns its URL. */
async function url(
  t: TestContext,
  status: number,
  memberId?: string,
  incarnation?: string,
): Promise<string> {
  const headers = {
    ...(memberId !== undefined && { "x-holdfast-member-id": memberId }),
    ...(incarnation !== undefined && { "x-holdfast-incarnation": incarnation }),
  };
  const server = createServer((_request, response) => response.writeHead(status, headers).end("x"));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function refuse(
  t: TestContext,
  peerUrls: readonly string[],
  listening: readonly string[] = [],
): Promise<void> {
  const row = { id: OWN, name: "a", peerUrls, clientUrls: [], isLearner: false };
  const known = { clusterId: 1n, id: OWN, incarnation: "a1", members: [{ ...row, id: 7n }, row] };
  const http = openHttpClient({});
  t.after(() => http.close());
  await refuseRunningMember(known, { dataDirectory: "/data", http, listening });
}

test("refuseRunningMember: refuses to start if this member already responds at one of its peer URLs", async (t) => {
  const there = await url(t, 200, "cafe");
  await assert.rejects(refuse(t, ["http://127.0.0.1:1", there]), {
    name: "DataDirectoryError",
    message: new RegExp(
      `^member cafe is already running at ${there}, from a copy of the data in /data`,
    ),
  });
});

test("refuseRunningMember: a member with the same ID runs there → it is a copy only in the same incarnation", async (t) => {
  await refuse(t, [await url(t, 200, "cafe", "b2")]);
  await assert.rejects(refuse(t, [await url(t, 200, "cafe", "a1")]), /already running/);
});

test("refuseRunningMember: allows the start if nobody, this process, another member or etcd responds", async (t) => {
  await refuse(t, ["http://127.0.0.1:1"]);
  await refuse(t, [await url(t, 503, "cafe")]);
  await refuse(t, [await url(t, 200, "cafd"), await url(t, 200)]);
  const ours = await url(t, 200, "cafe");
  await refuse(t, [ours], [ours]);
});

test("refuseRunningMember: etcd responds at the member's peer URL → it is the original only in the same cluster", async (t) => {
  const etcdOf = async (clusterId: string): Promise<string> => {
    const members = JSON.stringify([{ id: 7, peerURLs: ["http://127.0.0.1:1"], name: "a" }]);
    const server = createServer((_request, response) =>
      response.writeHead(200, { "x-etcd-cluster-id": clusterId }).end(members),
    );
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    t.after(() => server.close());
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  };
  await refuse(t, [await etcdOf("2")]);
  await assert.rejects(refuse(t, [await etcdOf("1")]), /already running/);
});

test("refuseRunningMember: a single member stopped before it had an incarnation → it is no copy", async (t) => {
  const own = { id: OWN, name: "a", peerUrls: [await url(t, 200, "cafe", "a1")], clientUrls: [] };
  const known = { id: OWN, clusterId: 1n, members: [{ ...own, isLearner: false }] };
  const http = openHttpClient({});
  t.after(() => http.close());
  const options = { dataDirectory: "/data", http, listening: [] };
  await refuseRunningMember(known, options);
  await assert.rejects(refuseRunningMember({ ...known, incarnation: "a1" }, options), /already/);
});
