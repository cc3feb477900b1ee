import assert from "node:assert/strict";
import { test } from "node:test";
import { deriveMemberId } from "#datadir";
import { systemDigests as digests } from "#host";
import type { HttpClient } from "#io";
import { decideEmptyStart, type StartMode } from "#recovery";
import { discoveryOf, startModeOf, type StartModeParts, queryForEmptyStart } from "./start-mode.ts";
import { readInitialCluster } from "../config/initial-cluster.ts";

const A = "http://10.0.0.1:2380";
const B = "http://10.0.0.2:2380";
const C = "http://10.0.0.3:2380";

interface Row {
  readonly id: bigint;
  readonly url: string;
  readonly clientUrl?: string;
  readonly isLearner?: boolean;
}

const FLAGS = { "max-learners": 1, "election-timeout": 1_000, compat: "" };

interface Remote {
  readonly rows: readonly Row[];
  readonly version?: string;
  /** The etcd server version that the remote member reports. */
  readonly etcd?: string;
  readonly isDowngrading?: boolean;
}

/** What the members at these URLs answer; other URLs refuse the connection. */
function network(remotes: Readonly<Record<string, Remote>>): HttpClient {
  return {
    request: async ({ url, target }) => {
      const remote = remotes[url];
      if (remote === undefined) throw new Error(`connect ECONNREFUSED ${url}`);
      const { rows, version = "3.7.0", isDowngrading = false, etcd = "3.7.1" } = remote;
      const list = rows.map(
        ({ id, url: peer, clientUrl, isLearner }) =>
          `{"id":${id},"peerURLs":["${peer}"]${isLearner ? ',"isLearner":true' : ""}` +
          `,"name":"x"${clientUrl === undefined ? "" : `,"clientURLs":["${clientUrl}"]`}}`,
      );
      const bodies: Record<string, string> = {
        "/members": `[${list.join(",")}]`,
        "/version": `{"etcdserver":"${etcd}","etcdcluster":"${version}"}`,
        "/downgrade/enabled": String(isDowngrading),
      };
      const text = bodies[target] ?? "";
      return {
        status: 200,
        headers: { "x-etcd-cluster-id": "cafe" },
        body: {
          start: (events) => {
            events.onData(Buffer.from(text));
            events.onEnd({});
          },
          pause() {},
          resume() {},
          destroy() {},
        },
      };
    },
    close() {},
  };
}

async function begin(
  cluster: string,
  remotes: Readonly<Record<string, Remote>>,
  more: Partial<StartModeParts["config"]> = {},
): Promise<StartMode> {
  const silent = { debug() {}, info() {}, warn() {}, error() {}, isEnabled: () => false };
  const logger = { ...silent, child: () => logger };
  const parts: StartModeParts = {
    config: {
      name: "c",
      dataDirectory: "/data",
      advertisePeerUrls: [C],
      initialCluster: readInitialCluster(cluster),
      initialClusterState: "existing",
      clusterToken: "token",
      flags: FLAGS,
      minorVersion: 7,
      ...more,
    },
    http: network(remotes),
    callers: () => [],
    digests,
    resolve: async (host) => (host === "c.example" ? "10.0.0.3" : Promise.reject(new Error(host))),
    logger,
  };
  const { related: reports, bootstrap } = await queryForEmptyStart(parts);
  return startModeOf(parts, decideEmptyStart(reports, { peerUrls: [C], bootstrap }), reports);
}

const ROWS: readonly Row[] = [
  { id: 1n, url: A, clientUrl: "http://10.0.0.1:2379" },
  { id: 0xffff_ffff_ffff_fffen, url: B },
  { id: 7n, url: C },
];
const ALL = `a=${A},b=${B},c=${C}`;

test("empty start: bootstrap uses the configured members, whichever of them are up (RA-06)", async () => {
  const wanted = {
    kind: "bootstrap",
    members: [
      { name: "a", peerUrls: [A] },
      { name: "b", peerUrls: [B] },
      { name: "c", peerUrls: [C] },
    ],
  };
  const bootstrap = { initialClusterState: "new" as const };
  assert.deepEqual(await begin(ALL, {}, bootstrap), wanted);
  const young = { id: deriveMemberId([C], "token", digests), url: C };
  assert.deepEqual(await begin(ALL, { [A]: { rows: [young] } }, bootstrap), wanted);
});

test("empty start: an already bootstrapped member without data is refused among etcd members", async () => {
  const id = deriveMemberId([C], "token", digests);
  const remote = { rows: [{ id, url: C, clientUrl: "http://10.0.0.3:2379" }] };
  await assert.rejects(
    begin(ALL, { [B]: remote }, { initialClusterState: "new" }),
    new RegExp(`member ${id.toString(16)} has already been bootstrapped: .*/data`),
  );
});

test("empty start: a joining member takes the IDs from the first peer that responds (PV-04, PV-05)", async () => {
  const mode = await begin(ALL, { [B]: { rows: ROWS } });
  assert.equal(mode.kind, "join");
  assert.ok(mode.kind === "join");
  assert.equal(mode.clusterId, 0xcafen);
  assert.equal(mode.id, 7n);
  assert.deepEqual(
    mode.members.map(({ id, peerUrls }) => [id, ...peerUrls]),
    ROWS.map(({ id, url }) => [id, url]),
  );
});

test("empty start: the first peer has an outdated member list → the member joins through the next", async () => {
  const mode = await begin(ALL, { [A]: { rows: ROWS.slice(0, 2) }, [B]: { rows: ROWS } });
  assert.ok(mode.kind === "join" && mode.id === 7n);
});

test("empty start: peer URLs are compared after DNS resolution (PV-04)", async () => {
  const mode = await begin(`a=${A},b=${B},c=http://c.example:2380`, { [A]: { rows: ROWS } });
  assert.ok(mode.kind === "join" && mode.id === 7n);
});

test("empty start: a member list that differs from the cluster's is refused with etcd's messages (PV-04)", async () => {
  const remotes = { [A]: { rows: ROWS } };
  await assert.rejects(begin(`a=${A},c=${C}`, remotes), (error: Error) => {
    assert.match(
      error.message,
      /^error validating peerURLs \{ClusterID:cafe Members:\[&\{ID:1 RaftAttributes:\{PeerURLs:\[http:\/\/10\.0\.0\.1:2380\] /,
    );
    assert.match(error.message, /: member count is unequal; --initial-cluster must list exactly/);
    return true;
  });
  await assert.rejects(
    begin(`a=${A},b=http://10.0.0.9:2380,c=${C}`, remotes),
    /PeerURLs: no match found for existing member \(fffffffffffffffe, \[http:\/\/10\.0\.0\.2:2380\]\), last resolver error \(resolved urls: /,
  );
  await assert.rejects(
    begin(ALL, {}),
    /^ConfigError: cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs \(.*ECONNREFUSED/,
  );
  await assert.rejects(begin(`c=${C}`, remotes), /\(--initial-cluster names no other member\)$/);
  await assert.rejects(begin(`a=${A}`, remotes), /couldn't find local name "c"/);
});

test("empty start: an older member can join a newer cluster only during a downgrade (PV-03, PV-04)", async () => {
  const newer = { rows: ROWS, version: "3.7.0" };
  const given = (minorVersion: number) => ({
    minorVersion,
    flags: { ...FLAGS, compat: `3.${minorVersion}` },
  });
  await assert.rejects(
    begin(ALL, { [A]: newer }, given(6)),
    /incompatible with current running cluster: the cluster has version 3\.7\.0, but this member has 3\.6\.0/,
  );
  const going = { ...newer, isDowngrading: true };
  assert.equal((await begin(ALL, { [A]: going }, given(6))).kind, "join");
  await assert.rejects(begin(ALL, { [A]: going }, given(5)), /incompatible/);
  const young = { rows: ROWS, version: "not_decided" };
  await assert.rejects(
    begin(ALL, { [A]: young }),
    /no member reported the cluster version \(.*ECONNREFUSED/,
  );
});

test("empty start: without --compat, a member joins a newer cluster as its version, if it knows that", async () => {
  const keptIn = async (version: string, isDowngrading = false) => {
    const mode = await begin(ALL, { [A]: { rows: ROWS, version, isDowngrading } });
    return mode.kind === "join" ? mode.keptMinorVersion : mode.kind;
  };
  assert.equal(await keptIn("3.8.0"), 8);
  assert.equal(await keptIn("3.8.0", true), undefined);
  assert.equal(await keptIn("3.6.0"), undefined);
  await assert.rejects(keptIn("3.9.0"), /the cluster has version 3\.9\.0/);
});

test("empty start: a cluster with more learners than --max-learners is refused (CL-03)", async () => {
  const rows = ROWS.map((row) => ({ ...row, isLearner: row.id !== 1n }));
  await assert.rejects(begin(ALL, { [A]: { rows } }), /too many learner members in cluster/);
  assert.equal(
    (await begin(ALL, { [A]: { rows } }, { flags: { ...FLAGS, "max-learners": 2 } })).kind,
    "join",
  );
});

/** Regression: etcd 3.4 members crashed on Holdfast's first entry, and again at every restart. */
test("empty start: joining etcd 3.4 is refused, with upgrade advice (PV-04)", async () => {
  const old = { rows: ROWS, version: "3.4.0", etcd: "3.4.23" };
  await assert.rejects(
    begin(ALL, { [A]: old }),
    /members of etcd 3\.4\.23, .* upgrade them to 3\.5/,
  );
});

test("discoveryOf: a query fails repeatedly → its error is logged once", async () => {
  const logged: unknown[] = [];
  const info = (_: string, fields: unknown): void => void logged.push(fields);
  const config = {
    ...{ name: "c", dataDirectory: "/data", advertisePeerUrls: [C], initialCluster: [] },
    ...{
      initialClusterState: "new" as const,
      clusterToken: "token",
      flags: FLAGS,
      minorVersion: 7,
    },
  };
  const { queryPeers } = discoveryOf({
    config,
    http: network({}),
    callers: () => [],
    logger: { info },
  });
  assert.deepEqual([await queryPeers([A]), await queryPeers([A])], [[], []]);
  assert.equal(logged.length, 1);
  assert.match(JSON.stringify(logged), /ECONNREFUSED/);
});
