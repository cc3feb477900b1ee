/** Authentication compared with real etcd: results, a mixed cluster, and etcd's snapshots. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { Prng } from "#base";
import {
  AuthRoleGetResponseSchema,
  decodeAuthRequest,
  decodeMessage,
  HashKVResponseSchema,
} from "#wire";
import {
  AuthClient,
  authRequest,
  DENIED,
  grant,
  loginRequest,
  NO_USER,
  READWRITE,
  type Reply,
  request,
  type Request,
  tokenIn,
} from "../../support/harness/auth.ts";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import {
  etcdctl,
  holdfastCommand,
  numberFromEnv,
  poll,
  run,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { dataRequest, managementRequest, USERS } from "./auth-requests.ts";

const { skip } = etcdBinaries("3.7");
const SEED = numberFromEnv("SEED", 1);
const STEPS = Math.min(20_000, numberFromEnv("DIFF_RUNS", 1_500));
const STABLE_SORT_MAX = 12;
const flags = ["--bcrypt-cost", "4"];
/** etcd otherwise waits five seconds before it admits a member. */
const MIXED = [...flags, "--strict-reconfig-check=false"];
const put = (key: string): Request => request(METHODS.put, { key: Buffer.from(key) });

/** One server's view of the run: the tokens that it has issued. */
class Side {
  readonly client: AuthClient;
  readonly #tokens = new Map<string, string>([["forged", "abcdefghijklmnop.1"]]);
  /** RoleGet does not list the permissions that the role root was granted. */
  readonly #rootKeys = new Set<string | undefined>();

  constructor(address: string) {
    this.client = new AuthClient(address);
  }

  async login(name: string, password: string): Promise<string> {
    const reply = await this.client.send(loginRequest(name, password));
    if (reply.status === "OK") this.#tokens.set(name, tokenIn(reply));
    return reply.status;
  }

  /**
   * Whether the request is a grant that etcd may add beside the permission that it should replace.
   * etcd-access-bugs.test.ts has that difference.
   */
  async grantsAgain({ path, bytes }: Request, user: string): Promise<boolean> {
    if (!path.endsWith("/RoleGrantPermission")) return false;
    const { name, perm } = decodeAuthRequest("roleGrantPermission", bytes);
    if (name === "root") {
      const { size } = this.#rootKeys;
      return this.#rootKeys.add(perm?.key.toString("hex")).size === size;
    }
    // Both requests have the role's name in field 1.
    const get = { path: path.replace("RoleGrantPermission", "RoleGet"), bytes };
    const reply = await this.client.send(get, this.#tokens.get(user));
    if (reply.status !== "OK") return false;
    const { perm: held } = decodeMessage(AuthRoleGetResponseSchema, reply.bytes);
    const sameKey = held.filter(({ key }) => perm?.key.equals(key));
    const at = sameKey.findIndex(({ rangeEnd }) => perm?.rangeEnd.equals(rangeEnd));
    return at > 0 || held.length >= STABLE_SORT_MAX;
  }

  async send(sent: Request, user: string): Promise<string> {
    return shown(sent, await this.client.send(sent, this.#tokens.get(user)));
  }
}

/** The reply as comparable text. Skips the header, the first field, whose IDs differ by server. */
function shown({ path }: Request, { status, bytes }: Reply): string {
  const isCompared = path.includes(".Auth/") || path.endsWith("/Range") || path.endsWith("/Put");
  return isCompared ? `${status} ${bytes.toString("hex", 2 + (bytes[1] ?? 0))}` : status;
}

/** Sends one random request to each server. Returns its description and the servers' replies. */
async function step(prng: Prng, sides: readonly Side[]): Promise<[string, string[]]> {
  const choice = prng.below(100);
  const user = prng.pick([...USERS, ...USERS, "nobody", "forged"]);
  if (choice < 10) {
    const password = choice === 0 ? "wrong" : `${user}-secret`;
    return [`login ${user}`, await Promise.all(sides.map((side) => side.login(user, password)))];
  }
  const toggle = authRequest({ type: prng.below(8) === 0 ? "disable" : "enable" });
  const sent = choice < 14 ? toggle : choice < 40 ? managementRequest(prng) : dataRequest(prng);
  const sender = choice < 34 ? "root" : user;
  if (await sides[0].grantsAgain(sent, sender)) return step(prng, sides);
  const what = `${sender} ${sent.path} ${sent.bytes.toString("hex")}`;
  return [what, await Promise.all(sides.map((side) => side.send(sent, sender)))];
}

test(`auth: ${STEPS} random requests by random users → etcd's results (AU-01, AR-05)`, {
  skip,
}, async (t) => {
  const servers = await Promise.all([start("etcd", { flags }), start("holdfast", { flags })]);
  const sides = servers.map(({ address }) => new Side(address));
  t.after(() => sides.forEach(({ client }) => client.close()));
  t.after(() => Promise.all(servers.map((server) => server.dispose())));
  for (const side of sides) {
    await side.client.enable();
    await side.login("root", "root-secret");
  }
  const prng = new Prng(SEED);
  const seen = new Set<string>();
  for (let count = 0; count < STEPS; count += 1) {
    const [what, [theirs = "", ours]] = await step(prng, sides);
    assert.equal(ours, theirs, `SEED=${SEED}, step ${count}: ${what}`);
    if (!what.startsWith("root")) seen.add(theirs.replace(/ [0-9a-f]*$/, ""));
  }
  for (const status of ["OK", DENIED, NO_USER]) assert.ok(seen.has(status), status);
});

test("auth: every key range under many permissions → allowed or denied as in etcd, an inverted one as its start (AR-05)", {
  skip,
}, async (t) => {
  const servers = await Promise.all([start("etcd", { flags }), start("holdfast", { flags })]);
  const sides = servers.map(({ address }) => new Side(address));
  t.after(() => sides.forEach(({ client }) => client.close()));
  t.after(() => Promise.all(servers.map((server) => server.dispose())));
  const both = async (sent: Request, user: string): Promise<string> => {
    const [theirs, ours] = await Promise.all(sides.map((side) => side.send(sent, user)));
    assert.equal(ours, theirs, `SEED=${SEED}: ${sent.path} ${sent.bytes.toString("hex")}`);
    return ours;
  };
  for (const side of sides) {
    await side.client.enable();
    await side.login("root", "root-secret");
  }
  await both(authRequest({ type: "userAdd", name: "ann", password: "ann-secret" }), "root");
  for (const role of ["r2", "r1"]) {
    await both(authRequest({ type: "roleAdd", name: role }), "root");
    await both(authRequest({ type: "userGrantRole", user: "ann", role }), "root");
  }
  const prng = new Prng(SEED);
  const keys = "abcdefg".split("").map((key) => Buffer.from(key));
  const verdicts = new Set<string>();
  for (let count = 0; count < 16; count += 1) {
    const [key, end] = [
      prng.pick("abcdef".split("")),
      prng.pick(["", "", "", "\0", "c", "e", "g"]),
    ];
    await both(grant(`r${1 + (count % 2)}`, READWRITE, key, end), "root");
    for (const side of sides) await side.login("ann", "ann-secret");
    const ranges = keys.flatMap((from) => keys.map((rangeEnd) => ({ key: from, rangeEnd })));
    const asked = ranges.map(async (range) => {
      if (range.key.compare(range.rangeEnd) <= 0) return both(request(METHODS.range, range), "ann");
      const verdict = await both(request(METHODS.range, { key: range.key }), "ann");
      assert.equal(await sides[1]?.send(request(METHODS.range, range), "ann"), verdict);
      return verdict;
    });
    for (const verdict of await Promise.all(asked)) verdicts.add(verdict.trim());
  }
  assert.deepEqual([...verdicts].sort(), [DENIED, "OK"]);
});

test("auth: Holdfast joins an etcd cluster with auth enabled → enforces it, and keeps the same state as etcd (AP-04)", {
  skip,
}, async (t) => {
  const cluster = await ProcessCluster.start("etcd", { members: 2, flags: MIXED });
  t.after(() => cluster.dispose());
  const joiner = await cluster.register(false, "holdfast");
  const etcd = new AuthClient(cluster.member(0).address);
  const ours = new AuthClient(joiner.address);
  t.after(() => [etcd, ours].forEach((client) => client.close()));
  const root = await etcd.enable();
  await etcd.addUser("ann", root);
  await etcd.must(grant("ann", READWRITE, "a"), root);
  const ann = await etcd.login("ann");
  assert.equal(await etcd.status(put("denied"), ann), DENIED);
  await joiner.start();

  assert.equal(await ours.status(put("a")), NO_USER);
  const again = await etcd.login("ann");
  assert.equal(await ours.status(put("b"), again), DENIED);
  await ours.must(put("a"), again);
  const issuedHere = await ours.login("ann");
  // etcd rejects a token whose entry it has not applied yet, so make it catch up with a write.
  await etcd.must(put("a"), again);
  await etcd.must(put("a"), issuedHere);

  const prng = new Prng(SEED);
  const sides = [cluster.member(0), joiner].map(({ address }) => new Side(address));
  t.after(() => sides.forEach(({ client }) => client.close()));
  for (const side of sides) await side.login("root", "root-secret");
  for (let count = 0; count < 400; count += 1) await step(prng, [prng.pick(sides)]);
  await etcd.send(authRequest({ type: "enable" }));
  const login = await etcd.send(loginRequest("root", "root-secret"));
  const token = login.status === "OK" ? tokenIn(login) : undefined;
  const stateOf = async (client: AuthClient): Promise<unknown[]> => {
    const reads = [authRequest({ type: "status" }), authRequest({ type: "userList" })];
    for (const role of ["r1", "r2", "r3"]) reads.push(authRequest({ type: "roleGet", role }));
    const state: unknown[] = [];
    for (const read of reads) state.push(shown(read, await client.send(read, token)));
    const { bytes } = await client.must(request(METHODS.hashKv, {}), token);
    return [...state, decodeMessage(HashKVResponseSchema, bytes).hash];
  };
  assert.deepEqual(await stateOf(ours), await stateOf(etcd));
});

test("auth: an etcd snapshot with users → restored with its users, or with auth disabled by --without-auth", {
  skip,
}, async (t) => {
  const server = await start("etcd", { flags });
  const etcd = new AuthClient(server.address);
  t.after(() => etcd.close());
  t.after(() => server.dispose());
  const root = await etcd.enable();
  await etcd.addUser("ann", root);
  await etcd.must(grant("ann", READWRITE, "a"), root);
  const directory = temporaryDirectory("auth-snapshot");
  const file = join(directory, "etcd.db");
  await poll(
    "a snapshot",
    async () =>
      (await etcdctl(server, ["--user=root:root-secret", "snapshot", "save", file])).code === 0,
  );
  for (const extra of [[], ["--without-auth"]]) {
    const dataDirectory = join(directory, `data${extra.length}`);
    const { program, args } = holdfastCommand();
    const restore = ["utl", "snapshot", "restore", file, "--data-dir", dataDirectory, ...extra];
    assert.equal((await run(program, [...args, ...restore])).code, 0);
    const restored = await start("holdfast", { dataDirectory });
    const ours = new AuthClient(restored.address);
    t.after(() => ours.close());
    t.after(() => restored.dispose());
    assert.equal(await ours.status(put("a")), extra.length === 0 ? NO_USER : "OK");
    if (extra.length > 0) await ours.must(authRequest({ type: "enable" }));
    const ann = await ours.login("ann");
    assert.deepEqual(
      [await ours.status(put("a"), ann), await ours.status(put("b"), ann)],
      ["OK", DENIED],
    );
  }
});
