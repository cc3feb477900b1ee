/** Real etcd and Holdfast must accept each of etcd's JSON Web Tokens for the same requests. */
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { errors } from "#errors";
import { AuthClient, authRequest, grant, READWRITE, request } from "../../support/harness/auth.ts";
import { METHODS } from "../../support/harness/client.ts";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { poll, start, temporaryDirectory } from "../../support/harness/process.ts";

const { skip } = etcdBinaries("3.7");
const SECRET = "a secret that both servers share";
/** The auth revision after adding two users, two roles, two role grants and one permission. */
const REVISION = 8;
const key = Buffer.from("k");

function signed(claims: object, secret = SECRET, bits = 256): string {
  const parts = [{ alg: `HS${bits}`, typ: "JWT" }, claims].map((part) =>
    Buffer.from(JSON.stringify(part)).toString("base64url"),
  );
  const text = parts.join(".");
  return `${text}.${createHmac(`sha${bits}`, secret).update(text).digest("base64url")}`;
}

function tokens(): Record<string, string> {
  const now = Math.floor(Date.now() / 1_000);
  const ann = { username: "ann", revision: REVISION, exp: now + 3_600 };
  return {
    current: signed(ann),
    "with the Bearer prefix": `Bearer ${signed(ann)}`,
    "from before a change of permissions": signed({ ...ann, revision: REVISION - 1 }),
    "from before a restore": signed({ ...ann, revision: REVISION + 1 }),
    "root's, from before a change": signed({ ...ann, username: "root", revision: REVISION - 1 }),
    "root's, from before a restore": signed({ ...ann, username: "root", revision: REVISION + 1 }),
    "of a user that the restore removed": signed({
      ...ann,
      username: "bo",
      revision: REVISION + 1,
    }),
    "of revision 0": signed({ ...ann, revision: 0 }),
    "without a revision": signed({ ...ann, revision: undefined }),
    "without a name": signed({ ...ann, username: undefined }),
    "with an empty name": signed({ ...ann, username: "" }),
    "without an expiry": signed({ ...ann, exp: undefined }),
    expired: signed({ ...ann, exp: now - 60 }),
    "not valid yet": signed({ ...ann, nbf: now + 3_000 }),
    "issued in the future": signed({ ...ann, iat: now + 3_000 }),
    "of another key": signed(ann, "another secret"),
    "of another method": signed(ann, SECRET, 512),
    simple: "abcdefghijklmnop.1",
  };
}

const REQUESTS = [
  request(METHODS.range, { key }),
  request(METHODS.range, { key: Buffer.from("other"), serializable: true }),
  request(METHODS.txn, { compare: [{ key }] }),
  request(METHODS.txn, {}),
  request(METHODS.put, { key, lease: 1n }),
  request(METHODS.deleteRange, { key: Buffer.from("other") }),
  request(METHODS.leaseTimeToLive, { id: 1n, keys: true }),
  request(METHODS.leaseLeases, {}),
  request(METHODS.memberList, {}),
  request(METHODS.hashKv, {}),
  authRequest({ type: "status" }),
  authRequest({ type: "userGet", name: "ann" }),
  authRequest({ type: "userList" }),
];

/**
 * etcd refuses a token from before a restore only for reads, and an earlier one only for keys
 * (etcd-access-bugs.test.ts).
 */
function intended(verdict: string): string {
  const isOutdated = /from before a|that the restore removed|of revision 0/.test(verdict);
  return isOutdated ? verdict.replace(/: .*/, `: 3 ${errors.AuthOldRevision.message}`) : verdict;
}

test("auth: valid, invalid and outdated JWTs, such as from before a restore or permission change → the same status as etcd, and rejections are logged with their cause (AR-02)", {
  skip,
}, async (t) => {
  const file = join(temporaryDirectory("jwt"), "secret");
  writeFileSync(file, SECRET);
  const flags = ["--bcrypt-cost", "4", "--auth-token", `jwt,sign-method=HS256,priv-key=${file}`];
  const all = Object.entries(tokens());
  const verdictsOf = async (kind: Parameters<typeof start>[0]) => {
    const server = await start(kind, { flags });
    const client = new AuthClient(server.address);
    t.after(() => client.close());
    t.after(() => server.dispose());
    await client.addUser("ann");
    await client.must(grant("ann", READWRITE, "k"));
    await client.must(request(METHODS.leaseGrant, { id: 1n, ttl: 3_600n }));
    await client.must(request(METHODS.put, { key, lease: 1n }));
    await client.enable();
    const verdicts: string[] = [];
    for (const [name, token] of all) {
      for (const sent of REQUESTS) {
        verdicts.push(`${name}, ${sent.path}: ${await client.status(sent, token)}`);
      }
    }
    return { server, client, verdicts };
  };
  const [theirs, ours] = await Promise.all([verdictsOf("etcd"), verdictsOf("holdfast")]);
  assert.equal(theirs.verdicts[0], `current, ${METHODS.range.path}: OK`);
  assert.deepEqual(ours.verdicts, theirs.verdicts.map(intended));

  for (const [name, cause] of [
    ["of another key", "signature does not match"],
    ["from before a restore", "issued before a restore"],
  ] as const) {
    // The requests above may have exhausted the log's rate limit for this second.
    await poll(`the log says "${cause}"`, async () => {
      await ours.client.status(request(METHODS.range, { key }), tokens()[name]);
      return ours.server.log.includes(cause);
    });
  }
});
