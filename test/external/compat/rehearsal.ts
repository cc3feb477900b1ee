/** Real etcd with a random workload, and `holdfast utl rehearse` on what it leaves behind. */
import assert from "node:assert/strict";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { Prng } from "#base";
import type { Report } from "../../../src/programs/utl/rehearse/report.ts";
import {
  AuthClient,
  loginRequest,
  request,
  type Request,
  tokenIn,
} from "../../support/harness/auth.ts";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import type { EtcdSeries } from "../../support/harness/etcd-binaries.ts";
import type * as m from "../../support/harness/messages.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  type CommandResult,
  holdfastCommand,
  http,
  poll,
  run,
  type Server,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import type { Part } from "../../support/harness/proto.ts";
import { dataRequest, managementRequest, USERS } from "./auth-requests.ts";
import { Generator } from "./operation.ts";

export interface RehearseOptions {
  /** A patched copy of the sources. */
  readonly root?: string;
  readonly env?: Record<string, string>;
  /** A command that runs the rehearsal, given its command line as further arguments. */
  readonly prefix?: readonly string[];
}

export function rehearse(
  path: string,
  words: readonly string[] = [],
  { root, env = {}, prefix = [] }: RehearseOptions = {},
): Promise<CommandResult> {
  const command = holdfastCommand(root);
  const [program = "", ...args] = [...prefix, command.program, ...command.args];
  const all = [...args, "utl", "rehearse", "--data-dir", path, ...words];
  return run(program, all, { env, deadlineMs: 120_000 });
}

/** Also checks that the exit code is that of the verdict. */
export async function reportOn(
  path: string,
  verdict: Report["verdict"],
  flags: readonly string[] = [],
  options: RehearseOptions = {},
): Promise<Report> {
  const { code, stdout, stderr } = await rehearse(path, ["-w", "json", "--", ...flags], options);
  assert.equal(code, { ready: 0, blocked: 8, differs: 9 }[verdict], stdout + stderr);
  assert.equal(stderr, "");
  const report = JSON.parse(stdout) as Report;
  assert.equal(report.verdict, verdict);
  return report;
}

export type EtcdHost = Awaited<ReturnType<typeof etcdHost>>;

/** One data directory and pair of ports, on which etcd can be started again and again. */
export async function etcdHost(t: TestContext, series: EtcdSeries, seed = 1) {
  const parent = temporaryDirectory("rehearsal");
  const ports = { client: await freePort(), peer: await freePort() };
  const client = new TestClient(`127.0.0.1:${ports.client}`);
  const auth = new AuthClient(`127.0.0.1:${ports.client}`);
  t.after(() => (client.close(), auth.close()));
  const dataDirectory = join(parent, "data");
  const launch = async (...more: string[]): Promise<Server> => {
    const quick = ["--bcrypt-cost=4", "--heartbeat-interval=20", "--election-timeout=200"];
    const flags = [...quick, ...more];
    const server = await start("etcd", { series, dataDirectory, ports, flags });
    t.after(() => server.dispose());
    const version = async () => (await http(`${server.url}/version`)).body;
    await poll("the version", async () => (await version()).includes(`"${series}.0"`));
    await auth.send(request(METHODS.status, {}));
    return server;
  };
  const prng = new Prng(seed);
  return { parent, dataDirectory, ports, client, auth, launch, prng };
}

export function putOf(key: string, value = key, lease = 0n): Request {
  return request(METHODS.put, { key: Buffer.from(key), value: Buffer.from(value), lease });
}

/** Puts with a value that no other has, as most real workloads have them. */
export async function putUnique({ auth, prng }: EtcdHost, count: number, token?: string) {
  for (let at = 0; at < count; at += 1) {
    await auth.must(putOf(`unique/${prng.below(5)}`, prng.bytes(8).toString("hex")), token);
  }
}

function readsHistory({ success = [], failure = [] }: Part<m.TxnRequest>): boolean {
  return [...success, ...failure].some(
    ({ range, txn }) => Boolean(range?.revision) || (txn !== undefined && readsHistory(txn)),
  );
}

/**
 * The writes of the differential test, of which many fail. `isPlain` leaves out what a replay from
 * a rebuilt state cannot pass: grants, compactions, and reads that a later compaction would fail.
 */
export async function writeRandomly(host: EtcdHost, count: number, isPlain = false) {
  const { client, prng } = host;
  const generator = new Generator(prng);
  const known = { revision: 1n, compacted: -1n, isTombstone: () => false };
  for (let at = 0; at < count; at += 1) {
    if (at % 20 === 0) {
      await putUnique(host, 1);
      known.revision = (await client.must(METHODS.status, {})).header?.revision ?? 1n;
    }
    const operation = generator.next(known);
    if (isPlain && operation.kind === "txn" && readsHistory(operation.request)) continue;
    if (operation.kind === "put") await client.call(METHODS.put, operation.request);
    else if (operation.kind === "deleteRange")
      await client.call(METHODS.deleteRange, operation.request);
    else if (operation.kind === "txn") await client.call(METHODS.txn, operation.request);
    else if (operation.kind === "leaseRevoke")
      await client.call(METHODS.leaseRevoke, operation.request);
    else if (isPlain) continue;
    else if (operation.kind === "leaseGrant" || operation.kind === "leaseBrief") {
      await client.call(METHODS.leaseGrant, operation.request);
    } else if (operation.kind === "compact") {
      const { ok } = await client.call(METHODS.compact, operation.request);
      if (ok) known.compacted = operation.request.revision ?? 0n;
    }
  }
}

/** Enables authentication, and lets users change roles and data. Resolves with root's token. */
export async function writeAsUsers({ auth, prng }: EtcdHost, count: number): Promise<string> {
  let root = await auth.enable();
  for (const name of ["ann", "bob"]) await auth.addUser(name, root);
  for (let at = 0; at < count; at += 1) {
    root = await auth.login("root");
    const change = managementRequest(prng);
    // A grant without a permission, which is this short, crashes etcd 3.4.
    if (change.path.endsWith("RoleGrantPermission") && change.bytes.length <= 6) continue;
    assert.doesNotMatch(await auth.status(change, root), /^14 /, change.path);
    const name = prng.pick(USERS);
    const login = await auth.send(loginRequest(name, `${name}-secret`));
    const token = login.status === "OK" ? tokenIn(login) : undefined;
    for (let turn = 0; turn < 4; turn += 1) await auth.send(dataRequest(prng), token);
  }
  return await auth.login("root");
}
