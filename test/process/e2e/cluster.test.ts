/** Black-box tests of process clusters: bootstrap, joining, removal and shutdown. */
import assert from "node:assert/strict";
import { afterEach, describe, test } from "node:test";
import { deriveClusterId, deriveMemberId } from "#datadir";
import { systemDigests } from "#host";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Pki } from "../../support/harness/pki.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  etcdctl,
  poll,
  type Ports,
  probe,
  type Server,
  start,
  type StartOptions,
} from "../../support/harness/process.ts";

interface Wanted {
  readonly name: string;
  readonly ports: Ports;
}

async function places(...names: string[]): Promise<Wanted[]> {
  const list: Wanted[] = [];
  for (const name of names) {
    list.push({ name, ports: { client: await freePort(), peer: await freePort() } });
  }
  return list;
}

function urlOf({ ports }: Wanted, scheme = "http"): string {
  return `${scheme}://127.0.0.1:${ports.peer}`;
}

/** Flags of a member that finds the others by `initial-cluster`. */
function flagsOf(member: Wanted, all: readonly Wanted[], scheme = "http"): string[] {
  const url = urlOf(member, scheme);
  return [
    ...["--name", member.name],
    ...["--listen-peer-urls", url, "--initial-advertise-peer-urls", url],
    ...["--initial-cluster", all.map((one) => `${one.name}=${urlOf(one, scheme)}`).join(",")],
  ];
}

describe("cluster of processes", () => {
  const started: Server[] = [];
  const clusters: ProcessCluster[] = [];
  afterEach(async () => {
    for (const server of started.splice(0)) await server.dispose();
    for (const cluster of clusters.splice(0)) await cluster.dispose();
  });

  async function begin(member: Wanted, options: StartOptions): Promise<Server> {
    const server = await start("holdfast", { ports: member.ports, ...options });
    started.push(server);
    return server;
  }

  async function cluster(members: number): Promise<ProcessCluster> {
    const made = await ProcessCluster.start("holdfast", { members });
    clusters.push(made);
    return made;
  }

  async function refusal(member: Wanted, flags: readonly string[]): Promise<string> {
    const server = await begin(member, { flags, isReadyAwaited: false });
    assert.deepEqual(await server.exited, { code: 1, signal: null }, server.tail());
    return server.log;
  }

  test("start: three processes with the same list → one cluster, with etcd's ids (RA-06 ID-01 ID-02 ID-05)", async () => {
    const all = await places("a", "b", "c");
    const servers = await Promise.all(all.map((one) => begin(one, { flags: flagsOf(one, all) })));
    const ids = all.map((one) => deriveMemberId([urlOf(one)], "etcd-cluster", systemDigests));
    const [first] = servers;
    assert.ok(first !== undefined);
    const { stdout } = await etcdctl(first, ["member", "list", "-w", "json"]);
    const clusterId = deriveClusterId(ids, systemDigests);
    assert.match(stdout, new RegExp(`"cluster_id":${clusterId}\\b`));
    for (const [position, id] of ids.entries()) {
      const name = all[position]?.name;
      assert.match(stdout, new RegExp(`"ID":${id},"name":"${name}"`));
    }
    assert.equal((await etcdctl(first, ["put", "k", "v"])).code, 0);
    for (const server of servers) {
      assert.equal((await etcdctl(server, ["get", "k"])).stdout, "k\nv\n");
      await server.says("enabled capabilities for version");
    }
  });

  test("start: only one of three members runs → it is unhealthy and /version blocks; once the others start, it serves (PV-02)", async () => {
    const all = await places("a", "b", "c");
    const [a, ...others] = all as [Wanted, Wanted, Wanted];
    const alone = await begin(a, { flags: flagsOf(a, all), isReadyAwaited: false });
    await poll("an answer", async () => {
      const answer = await fetch(`${alone.url}/health`).catch(() => undefined);
      return answer?.status === 503;
    });
    let isVersionTold = false;
    const version = fetch(`${alone.url}/version`).then((answer) => {
      isVersionTold = true;
      return answer.status;
    });
    await poll("still no leader", async () => (await fetch(`${alone.url}/health`)).status === 503);
    assert.equal(isVersionTold, false);
    await Promise.all(others.map((one) => begin(one, { flags: flagsOf(one, all) })));
    await alone.ready();
    assert.equal(await version, 200);
  });

  test("start: --initial-cluster lacks this member or has other URLs for it → refused with etcd's message", async () => {
    const all = await places("a", "b");
    const [a, b] = all as [Wanted, Wanted];
    assert.match(
      await refusal(a, flagsOf(a, [b])),
      /couldn't find local name \\"a\\" in the initial cluster configuration/,
    );
    assert.match(
      await refusal(a, [...flagsOf(a, all), "--initial-advertise-peer-urls", urlOf(b)]),
      new RegExp(
        `--initial-cluster has a=${urlOf(a)} but missing from --initial-advertise-peer-urls`,
      ),
    );
    assert.match(
      await refusal(a, [...flagsOf(a, all), "--initial-cluster", `a=${urlOf(a)},b=${urlOf(a)}`]),
      /has duplicate url/,
    );
  });

  test("join: refused until the member is added and --initial-cluster matches the cluster; then it serves (PV-04 PV-05)", async () => {
    const three = await cluster(3);
    const [d] = (await places("d")) as [Wanted];
    const old = three.members.map(
      ({ name, place }) => `${name}=http://127.0.0.1:${place.peerPort}`,
    );
    const joining = (list: readonly string[]): string[] => [
      ...flagsOf(d, [d]),
      ...["--initial-cluster", [...list, `d=${urlOf(d)}`].join(",")],
      ...["--initial-cluster-state", "existing"],
    ];
    assert.match(
      await refusal(d, joining(old)),
      /error validating peerURLs .*member count is unequal/,
    );
    const { client } = await three.leader();
    let id = 0n;
    // A newly formed cluster counts as unhealthy for 5 s (CL-02).
    await poll("the cluster takes a member", async () => {
      const peerUrls = [urlOf(d)];
      const added = await client.call(METHODS.memberAdd, { peerUrls, isLearner: false });
      if (added.ok) id = added.value.member?.id ?? 0n;
      return added.ok;
    });
    assert.match(
      await refusal(d, joining([...old.slice(0, 2), `x=http://127.0.0.1:${await freePort()}`])),
      /no match found for existing member/,
    );
    assert.match(
      await refusal(d, joining([`x=http://127.0.0.1:${await freePort()}`])),
      /cannot fetch cluster info from peer urls/,
    );
    const server = await begin(d, { flags: joining(old) });
    const { stdout } = await etcdctl(server, ["member", "list"]);
    assert.match(stdout, new RegExp(`^${id.toString(16)}, started, d, `, "m"));
    assert.equal(stdout.trim().split("\n").length, 4);
  });

  test("member remove: the removed member exits with code 0 and etcd's log lines, also after a restart, until it is added again (PE-20)", {
    skip: SKIP_UNLESS_LONG,
  }, async () => {
    const three = await cluster(3);
    const [leaving] = await three.followers();
    assert.ok(leaving !== undefined);
    const { server } = leaving;
    const { client } = await three.leader();
    const id = await leaving.id();
    await poll("the cluster lets a member go", async () => {
      return (await client.call(METHODS.memberRemove, { id })).ok;
    });
    assert.deepEqual(await server.exited, { code: 0, signal: null }, server.tail());
    for (const line of [
      "the member has been permanently removed from the cluster",
      "keep its data-dir until the remaining cluster is known to have all",
    ]) {
      assert.ok(server.log.includes(line), line);
    }
    const again = leaving.launch();
    assert.deepEqual(await again.exited, { code: 0, signal: null }, again.tail());
    assert.ok(again.log.includes("permanently removed"), again.tail());

    await client.must(METHODS.put, { key: Buffer.from("kept") });
    await poll("the cluster takes it again", async () => {
      return (await client.call(METHODS.memberAdd, { peerUrls: [leaving.peerUrl] })).ok;
    });
    await leaving.start();
    assert.notEqual(await leaving.id(), id);
    assert.equal(
      (await leaving.client.must(METHODS.range, { key: Buffer.from("kept") })).count,
      1n,
    );
  });

  test("peer TLS: members with the allowed common name form a cluster, and another name is rejected (TL-04)", async () => {
    const pki = new Pki();
    const all = await places("a", "b", "c");
    const [a, b, c] = all as [Wanted, Wanted, Wanted];
    const [known, stranger] = [pki.issue("member"), pki.issue("stranger")];
    const secured = (one: Wanted, { certFile, keyFile } = known): StartOptions => ({
      flags: [
        ...flagsOf(one, all, "https"),
        ...["--peer-cert-file", certFile, "--peer-key-file", keyFile],
        ...["--peer-trusted-ca-file", pki.caFile, "--peer-client-cert-auth"],
        ...["--peer-cert-allowed-cn", "member"],
      ],
    });
    const [first, , third] = await Promise.all([a, b, c].map((one) => begin(one, secured(one))));
    await third.stop();
    const { dataDirectory } = third;
    const again = { ...secured(c, stranger), dataDirectory, isReadyAwaited: false };
    const out = await begin(c, again);
    assert.equal((await etcdctl(first, ["put", "k", "v"])).code, 0);
    await first.says("certificate common name is not allowed");
    await poll(
      "the stranger listens",
      async () => (await probe(`${out.url}/health`)) !== undefined,
    );
    assert.equal((await fetch(`${out.url}/health`)).status, 503);
  });

  test("peer TLS: --peer-auto-tls alone → a cluster over https (TL-05)", {
    skip: SKIP_UNLESS_LONG,
  }, async () => {
    const all = await places("a", "b", "c");
    const servers = await Promise.all(
      all.map((one) => begin(one, { flags: [...flagsOf(one, all, "https"), "--peer-auto-tls"] })),
    );
    const client = new TestClient(servers[0]?.address ?? "");
    await client.must(METHODS.put, { key: Buffer.from("k"), value: Buffer.from("v") });
    client.close();
    for (const server of servers) {
      assert.equal((await etcdctl(server, ["get", "k"])).stdout, "k\nv\n");
    }
  });

  test("force-new-cluster: one member goes on alone with all the data, and takes new members", async () => {
    const three = await cluster(3);
    const [a] = three.members;
    assert.ok(a !== undefined);
    await a.client.must(METHODS.put, { key: Buffer.from("k"), value: Buffer.from("v") });
    const id = await a.id();
    for (const member of three.members) await member.kill();
    const ports = { client: a.place.clientPort, peer: a.place.peerPort };
    const forced = await start("holdfast", {
      dataDirectory: a.dataDirectory,
      ports,
      flags: ["--name", a.name, "--force-new-cluster"],
    });
    started.push(forced);
    const { stdout } = await etcdctl(forced, ["member", "list"]);
    assert.match(stdout, new RegExp(`^${id.toString(16)}, started, ${a.name}, [^\n]*\n$`));
    assert.equal((await etcdctl(forced, ["get", "k"])).stdout, "k\nv\n");
    assert.equal((await etcdctl(forced, ["put", "k", "w"])).code, 0);
    await forced.stop();
    const later = await start("holdfast", {
      dataDirectory: a.dataDirectory,
      ports,
      flags: ["--name", a.name],
    });
    started.push(later);
    assert.equal((await etcdctl(later, ["get", "k"])).stdout, "k\nw\n");
  });

  test("stop: a member that has never found a leader → exit 0 within 5 s (FR-13)", async () => {
    const all = await places("a", "b", "c");
    const [a] = all as [Wanted, Wanted, Wanted];
    const alone = await begin(a, { flags: flagsOf(a, all), isReadyAwaited: false });
    await poll("no leader", async () => {
      const answer = await fetch(`${alone.url}/health`).catch(() => undefined);
      return answer?.status === 503;
    });
    await alone.assertStopsGracefully();
  });

  test("stop: the leader transfers leadership first, so writes continue without an election timeout (FR-13)", async () => {
    const three = await cluster(3);
    const leader = await three.leader();
    const [follower] = await three.followers();
    assert.ok(follower !== undefined);
    const { client } = follower;
    const { server } = leader;
    const put = async (i: number): Promise<void> => {
      await client.must(METHODS.put, { key: Buffer.from(`k${i}`), value: Buffer.from("v") });
    };
    await put(0);
    const { raftTerm } = await client.must(METHODS.status, {});
    let isOver = false;
    const writing = (async (): Promise<void> => {
      for (let i = 1; !isOver; i += 1) await put(i);
    })();
    assert.deepEqual(await leader.stop(), { code: 0, signal: null });
    isOver = true;
    // No put may fail, as one would if the leader exited without transferring leadership.
    await writing;
    const last = server.tail(100);
    const stop = last.slice(last.indexOf("received signal"));
    // The member that it chose won the very next term, so no election timed out.
    const chosen = /"transferee-member-id":"(\w+)"/.exec(stop)?.[1] ?? assert.fail(last);
    const won = `"elected leader".*"leader-member-id":"${chosen}".*"term":${raftTerm + 1n}\\b`;
    assert.match(stop, new RegExp(won), `it lived to see the next leader:\n${last}`);
  });
});
