/**
 * Goes through every public method and every option. A pair must be a TypeError, or else change
 * what the client sends or what its caller sees, in one of a few situations.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { type Client, compare, METHODS, op, STREAMS } from "#client";
import { readClientOptions } from "../../../src/clients/client/client-options.ts";
import { FAR, Rig } from "./rig.ts";

/** Prepares a call on a healthy cluster, and returns the function that makes it. */
type Method = (client: Client, rig: Rig) => Call | Promise<Call>;
type Call = (options: never) => unknown;

const held = async (client: Client) => await client.lock("l", await client.session());
const elected = async (client: Client) =>
  await client.election("e").campaign(await client.session(), "v");
const commit = (client: Client, ...ops: ReturnType<typeof op.get>[]) =>
  client.kv
    .txn()
    .andThen(...ops)
    .commit();
const condition =
  (name: keyof typeof compare, value: unknown): Method =>
  (client) =>
  (span) =>
    client.kv
      .txn()
      .if(compare[name]("k", "=", value as never, span))
      .commit();
const NEAR = "http://near:1";
const PEERS = ["http://peer:1"];
const LEASE = 77n;

const METHODS_WITH_OPTIONS: Readonly<Record<string, Method>> = {
  "Client.syncEndpoints": (client) => (o) => client.syncEndpoints(o),
  "Client.incarnation": (client) => (o) => client.incarnation(o),
  "Client.watch": (client, rig) => async (o) => {
    const watch = client.watch("k", o);
    await watch.created;
    client.requestProgress();
    rig.time.after(200, () => void rig.admin.kv.put("k", "later"));
    return await watch.next();
  },
  "Client.liveMap": (client) => (o) => client.liveMap("k", o),
  "Client.register": (client) => (o) => client.register("r", "v", o),
  "Client.session": (client) => (o) => client.session(o),
  "Client.lock": async (client) => {
    const session = await client.session();
    return (o) => client.lock("taken", session, o);
  },
  "Client.withLock": (client) => (o) => client.withLock("taken", () => 1, o),
  "Client.guard": (client) => (o) => client.guard({ key: "k", ...(o as object) }),
  "Client.unary": (client) => (o) => client.unary(METHODS.leaseRevoke, { id: LEASE }, o),
  "Client.stream": (client) => async (o) =>
    (await client.stream(STREAMS.watch, o)).send({ kind: "progress" }),
  "Kv.get":
    ({ kv }) =>
    (o) =>
      kv.get("k", o),
  "Kv.pages":
    ({ kv }) =>
    (o) =>
      Array.fromAsync(kv.pages("k", o)),
  "Kv.getStream":
    ({ kv }) =>
    (o) =>
      kv.getStream("k", o),
  "Kv.put":
    ({ kv }) =>
    (o) =>
      kv.put("k", "", o),
  "Kv.delete":
    ({ kv }) =>
    (o) =>
      kv.delete("k", o),
  "Kv.update":
    ({ kv }) =>
    (o) =>
      kv.update("k", () => "2", o),
  "Kv.increment":
    ({ kv }) =>
    (o) =>
      kv.increment("k", 1, o),
  "Kv.compact":
    ({ kv }) =>
    (o) =>
      kv.compact(2, o),
  "Kv.commit":
    ({ kv }) =>
    (o) =>
      kv.commit({ compare: [], success: [op.put("k", "")], failure: [] }, o),
  "TxnBuilder.commit":
    ({ kv }) =>
    (o) =>
      kv.txn().andThen(op.put("k", "")).commit(o),
  "op.get": (client) => (o) => commit(client, op.get("k", o)),
  "op.put": (client) => (o) => commit(client, op.put("k", "", o)),
  "op.delete": (client) => (o) => commit(client, op.delete("k", o)),
  "compare.version": condition("version", 1),
  "compare.createRevision": condition("createRevision", 1),
  "compare.modRevision": condition("modRevision", 1),
  "compare.value": condition("value", "1"),
  "compare.lease": condition("lease", 0n),
  "Lease.grant":
    ({ lease }) =>
    (o) =>
      lease.grant(9, o),
  "Lease.grantKept":
    ({ lease }) =>
    async (o) =>
      (await lease.grantKept(9, o)).id,
  "Lease.revoke":
    ({ lease }) =>
    (o) =>
      lease.revoke(LEASE, o),
  "Lease.timeToLive":
    ({ lease }) =>
    (o) =>
      lease.timeToLive(LEASE, o),
  "Lease.leases":
    ({ lease }) =>
    (o) =>
      lease.leases(o),
  "Lease.keepAlive":
    ({ lease }) =>
    (o) => {
      const { lost } = lease.keepAlive(LEASE, o);
      return new Promise((resolve) => lost.addEventListener("abort", () => resolve("lost")));
    },
  "Lease.keepAliveOnce":
    ({ lease }) =>
    (o) =>
      lease.keepAliveOnce(LEASE, o),
  "Cluster.memberList":
    ({ cluster }) =>
    (o) =>
      cluster.memberList(o),
  "Cluster.memberAdd":
    ({ cluster }) =>
    (o) =>
      cluster.memberAdd(["no URL"], o),
  "Cluster.memberRemove":
    ({ cluster }) =>
    (o) =>
      cluster.memberRemove(5n, o),
  "Cluster.memberUpdate":
    ({ cluster }) =>
    (o) =>
      cluster.memberUpdate(5n, PEERS, o),
  "Cluster.memberPromote":
    ({ cluster }) =>
    (o) =>
      cluster.memberPromote(5n, o),
  "Maintenance.alarms":
    ({ maintenance }) =>
    (o) =>
      maintenance.alarms("none", o),
  "Maintenance.activateAlarm":
    ({ maintenance }) =>
    (o) =>
      maintenance.activateAlarm(5n, "nospace", o),
  "Maintenance.deactivateAlarm":
    ({ maintenance }) =>
    (o) =>
      maintenance.deactivateAlarm(5n, "nospace", o),
  "Maintenance.downgrade":
    ({ maintenance }) =>
    (o) =>
      maintenance.downgrade("validate", "3.6", o),
  "MemberClient.status": (client) => (o) => client.at(NEAR).status(o),
  "MemberClient.hashKv": (client) => (o) => client.at(NEAR).hashKv(0, o),
  "MemberClient.hash": (client) => (o) => client.at(NEAR).hash(o),
  "MemberClient.defragment": (client) => (o) => client.at(NEAR).defragment(o),
  "MemberClient.moveLeader": (client) => (o) => client.at(NEAR).moveLeader(5n, o),
  "MemberClient.health": (client) => (o) => client.at(NEAR).health("", o),
  "MemberClient.snapshot": (client) => async (o) => (await client.at(NEAR).snapshot(o)).cancel(),
  "Session.close": async (client) => {
    const session = await client.session();
    return (o) => session.close(o);
  },
  "Lock.unlock": (client) => held(client).then((lock) => (o) => lock.unlock(o)),
  "Registration.close": (client) => client.register("r", "v").then((one) => (o) => one.close(o)),
  "Guard.close": (client) => client.guard({ key: "k" }).then((guard) => (o) => guard.close(o)),
  "Election.lead": (client) => (o) => client.election("taken").lead("v", () => 1, o),
  "Election.campaign": async (client) => {
    const session = await client.session();
    return (o) => client.election("taken").campaign(session, "v", o);
  },
  "Election.leader": (client) => (o) => client.election("taken").leader(o),
  "Election.observe": (client) => (o) => client.election("taken").observe(o).next(),
  "Leadership.proclaim": (client) => elected(client).then((won) => (o) => won.proclaim("w", o)),
  "Leadership.resign": (client) => elected(client).then((won) => (o) => won.resign(o)),
  connect: (_, rig) => async (o) => {
    const client = rig.connect(readClientOptions({ endpoints: [NEAR, FAR], ...(o as object) }));
    const calls: unknown[] = [await client.at(NEAR).health("", { failFast: true })];
    for (let at = 0; at < 12; at += 1) calls.push(await client.kv.get("k"));
    return calls;
  },
};

/** The other methods. None of them waits. */
const METHODS_WITHOUT_OPTIONS = `
  Client.setEndpoints Client.credentialHeaders Client.at Client.requestProgress Client.election
  Client.close Kv.txn TxnBuilder.if TxnBuilder.andThen TxnBuilder.orElse TxnBuilder.then op.txn
  Session.orphan Session.isTaken Session.renewEvery Session.takeTurn Guard.assertFresh LiveMap.get
  LiveMap.has LiveMap.keys LiveMap.values LiveMap.entries LiveMap.close`;

/** For each option, the values to try. `note` adds to what the caller sees. */
function samplesOf(rig: Rig, note: (seen: unknown) => void): Record<string, readonly unknown[]> {
  const control = new AbortController();
  rig.time.after(200, () => control.abort());
  const names = (text: string, ...values: unknown[]) =>
    text.split(/\s+/).map((name) => [name, values]);
  return {
    ...Object.fromEntries([
      ...names("prefix fromKey serializable keysOnly countOnly withIncarnation prevKv", true),
      ...names("ignoreValue ignoreLease physical keys isLearner progressNotify tryOnly", true),
      ...names("isRepeatable", true),
      ...names("requireLeader failFast", true, false),
      ...names("preferNearest linearizable", false),
      ...names("limit revision startRevision pageSize ttlSeconds sendBytesMax receiveBytesMax", 1),
      ...names("minModRevision maxModRevision minCreateRevision maxCreateRevision", 1),
      ...names("timeoutMs connectTimeoutMs maxStaleMs graceMs", 200),
      ...names("rangeEnd incarnation key equals lock name registryPrefix namespace", "x"),
      ...names("token userAgent", "x"),
      ...names("onError onRenewed onStaleChange", note),
      ...names("lease id", LEASE),
      ...names("endpoint endpoints", "http://other:1"),
    ]),
    signal: [control.signal],
    fence: [compare.createRevision("l/1", "=", 1)],
    sortOrder: ["descend"],
    sortTarget: ["mod"],
    filters: [["noPut"]],
    conditions: [[{ equals: "x" }]],
    method: ["heartbeat"],
    onChange: ["update"],
    user: [{ name: "u", password: "p" }],
    keepalive: [{ timeMs: 100, timeoutMs: 100, permitWithoutStream: true }],
    tls: [{}],
  };
}

/** The options of the command-line tools, which ctl's tests cover. */
const INTERNAL = ["likeEtcdctl", "waitsForQuota"];

function goDown(rig: Rig): void {
  rig.isDown = true;
  rig.cut();
}

/** Cuts the connection once the member has got the call's `count`th write. */
const loseResponse = (count: number) => (rig: Rig) => {
  const { onSent } = rig;
  let sent = 0;
  rig.onSent = (endpoint, bytes) => {
    onSent?.(endpoint, bytes);
    sent += 1;
    if (sent !== count) return;
    rig.loseResponses();
    rig.time.after(50, () => rig.cut());
  };
};

interface Situation {
  readonly endpoints?: readonly string[];
  readonly lastsMs?: number;
  readonly begin?: (rig: Rig) => void;
}

const SITUATIONS = {
  healthy: {},
  down: { begin: goDown, lastsMs: 1_500 },
  firstLost: { begin: loseResponse(1), lastsMs: 1_500 },
  secondLost: { begin: loseResponse(2), lastsMs: 1_500 },
  farFirst: { endpoints: [FAR, NEAR] },
  farLast: { endpoints: [NEAR, FAR] },
  silent: { begin: (rig) => void (rig.isSilent = true), lastsMs: 1_500 },
  laterDown: { begin: (rig) => rig.time.after(100, () => goDown(rig)), lastsMs: 30_000 },
} satisfies Record<string, Situation>;
type SituationName = keyof typeof SITUATIONS;

/** Where to look for an option's effect, if it may not show on a healthy cluster. */
const NEEDS: Readonly<Record<string, readonly SituationName[]>> = {
  signal: ["down", "silent"],
  timeoutMs: ["down", "silent"],
  failFast: ["down"],
  isRepeatable: ["firstLost", "secondLost"],
  preferNearest: ["farFirst", "farLast"],
  connectTimeoutMs: ["silent"],
  ttlSeconds: ["healthy", "down"],
  onError: ["laterDown"],
  onStaleChange: ["healthy", "laterDown"],
};

async function open(endpoints: readonly string[] = [NEAR]) {
  const rig = await Rig.open();
  const { admin } = rig;
  await rig.end(admin.lease.grant(600, { id: LEASE }));
  await rig.end(commit(admin, op.put("k", "1"), op.put("taken/1", "v", { lease: LEASE })));
  const client = rig.connect({ endpoints });
  await rig.end(client.kv.get("k"));
  if (endpoints.length > 1) await rig.pass(1_000);
  return { rig, client };
}

/** What the client sends and its caller sees, and when the call ends. */
async function observe(method: Method, name: SituationName, option?: string, sample = 0) {
  const { endpoints, lastsMs = 500, begin }: Situation = SITUATIONS[name];
  const { rig, client } = await open(endpoints);
  const call = await rig.end(Promise.resolve(method(client, rig)));
  const seen: string[] = [];
  const note = (what: unknown): void => void seen.push(inspect(what, { depth: 5 }));
  rig.onSent = (endpoint, bytes) => void seen.push(`${endpoint} ${bytes.toString("hex")}`);
  begin?.(rig);
  const options = option === undefined ? {} : { [option]: samplesOf(rig, note)[option]?.[sample] };
  const startMs = rig.time.monotonicMs();
  let tookMs = Number.POSITIVE_INFINITY;
  void Promise.try(call, options as never)
    .then(note, (error: Error) => note(error.message))
    .then(() => (tookMs = rig.time.monotonicMs() - startMs));
  await rig.pass(lastsMs);
  return { trace: seen.join("\n"), tookMs };
}

/** The options that a method lists when it refuses one. */
async function acceptedBy(call: Call): Promise<string[]> {
  const error = await Promise.try(call, { unheardOf: 1 } as never).catch((error: unknown) => error);
  assert.ok(error instanceof TypeError, "an unknown option was accepted");
  const [, names = ""] = /its options are (.*)/.exec(error.message) ?? assert.fail(error);
  return names.split(", ").filter((name) => !INTERNAL.includes(name));
}

/** One object of each class whose methods are all public. */
async function openAll() {
  const { rig, client } = await open();
  const opened = await rig.end(
    Promise.all([
      held(client),
      elected(client),
      client.session(),
      client.register("r", "v"),
      client.liveMap("k"),
      client.guard({ key: "k" }),
    ]),
  );
  const { kv, lease, cluster, maintenance } = client;
  const objects = [
    client,
    kv,
    lease,
    cluster,
    maintenance,
    client.at(NEAR),
    kv.txn(),
    client.election("e"),
    ...opened,
  ];
  return { rig, client, objects };
}

function methodsOf(object: object): string[] {
  return Object.entries(Object.getOwnPropertyDescriptors(Object.getPrototypeOf(object)))
    .filter(([name, { value }]) => typeof value === "function" && name !== "constructor")
    .map(([name]) => name);
}

test("arguments: more than a public method takes → TypeError", async () => {
  const { rig, client, objects } = await openAll();
  const methods: [object, string[]][] = [
    ...objects.map((object): [object, string[]] => [object, methodsOf(object)]),
    [op, Object.keys(op)],
    [compare, Object.keys(compare)],
    [client.watch("k"), ["cancel"]],
    [client.lease.keepAlive(LEASE), ["stop"]],
    [await rig.end(client.stream(STREAMS.watch)), ["send", "halfClose", "cancel"]],
  ];
  const takesAnyNumber = ["if", "andThen", "orElse", "then"];
  for (const [object, names] of methods) {
    for (const name of names.filter((name) => !takesAnyNumber.includes(name))) {
      const call = async (): Promise<unknown> =>
        await Reflect.apply(Reflect.get(object, name), object, [{}, {}, {}, {}, {}]);
      const message = new RegExp(`\\.${name} takes (no arguments|at most)`);
      await assert.rejects(call, { name: "TypeError", message }, name);
    }
  }
});

test("options: the tables here list every public method", async () => {
  const { objects } = await openAll();
  const found = objects.flatMap((object) =>
    methodsOf(object).map((name) => `${object.constructor.name}.${name}`),
  );
  found.push(
    "connect",
    ...Object.keys(op).map((name) => `op.${name}`),
    ...Object.keys(compare).map((name) => `compare.${name}`),
  );
  const listed = [
    ...Object.keys(METHODS_WITH_OPTIONS),
    ...METHODS_WITHOUT_OPTIONS.trim().split(/\s+/),
  ];
  assert.deepEqual(found.toSorted(), listed.toSorted());
});

for (const [title, method] of Object.entries(METHODS_WITH_OPTIONS)) {
  test(`options: each one takes effect in ${title}, or is a TypeError`, async () => {
    const { rig, client } = await open();
    const call = await rig.end(Promise.resolve(method(client, rig)));
    const accepted = await acceptedBy(call);
    const samples = samplesOf(rig, () => undefined);
    for (const [option, [value]] of Object.entries(samples)) {
      if (accepted.includes(option)) continue;
      await assert.rejects(Promise.try(call, { [option]: value } as never), TypeError, option);
    }
    const waits = !/^(op|compare)\.|^connect$|keepAlive$/.test(title);
    assert.equal(accepted.includes("signal") && accepted.includes("timeoutMs"), waits);

    const baselines = new Map<SituationName, Awaited<ReturnType<typeof observe>>>();
    const hasEffect = async (option: string): Promise<boolean> => {
      for (const name of NEEDS[option] ?? ["healthy"]) {
        const without = baselines.get(name) ?? (await observe(method, name));
        if (baselines.size === 0)
          assert.deepEqual(await observe(method, name), without, "not deterministic");
        baselines.set(name, without);
        for (const sample of (samples[option] ?? assert.fail(`no sample of ${option}`)).keys()) {
          const { trace, tookMs } = await observe(method, name, option, sample);
          const isLimit = option === "signal" || option === "timeoutMs";
          if (
            isLimit
              ? tookMs <= 700 && tookMs !== without.tookMs
              : trace !== without.trace || tookMs !== without.tookMs
          )
            return true;
        }
      }
      return false;
    };
    const ignored: string[] = [];
    for (const option of accepted) if (!(await hasEffect(option))) ignored.push(option);
    assert.deepEqual(ignored, []);
  });
}
