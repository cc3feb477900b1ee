/**
 * The bugs of etcd that docs/compatibility.md lists for access. Each check must pass on Holdfast
 * and fail on etcd. When etcd fixes one, remove its row from that page.
 */
import assert, { AssertionError } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { decodeHeaderOf } from "#wire";
import {
  AuthClient,
  authRequest,
  DENIED,
  grant,
  READ,
  READWRITE,
  request,
} from "../../support/harness/auth.ts";
import { METHODS } from "../../support/harness/client.ts";
import { COMPARED_SERIES, etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { freePort } from "../../support/harness/ports.ts";
import { type Kind, start, temporaryDirectory } from "../../support/harness/process.ts";

const skip = etcdBinaries().skip || (COMPARED_SERIES !== "3.7" && "the page describes etcd 3.7");
const key = Buffer.from("a");
const PUT = request(METHODS.put, { key });

/** `another` starts a second server with the same signing key. */
type Check = (client: AuthClient, another: () => Promise<AuthClient>) => Promise<void>;

async function run(kind: Kind, check: Check): Promise<void> {
  const file = join(temporaryDirectory("jwt"), "secret");
  writeFileSync(file, "a secret that signs the tokens of this test");
  const flags = ["--bcrypt-cost=4", `--auth-token=jwt,sign-method=HS256,priv-key=${file}`];
  const closers: (() => unknown)[] = [];
  const another = async (): Promise<AuthClient> => {
    const server = await start(kind, { flags: [...flags, "--strict-reconfig-check=false"] });
    const client = new AuthClient(server.address);
    closers.push(
      () => client.close(),
      () => server.dispose(),
    );
    await client.addUser("ann");
    return client;
  };
  try {
    await check(await another(), another);
  } finally {
    for (const close of closers) await close();
  }
}

function bug(name: string, check: Check): void {
  test(`etcd's bugs: ${name}`, { skip }, async () => {
    await run("holdfast", check);
    await assert.rejects(run("etcd", check), AssertionError);
  });
}

bug(
  "a prefix is lowered to read, beside a permission for its key → no write (AU-15)",
  async (client) => {
    await client.must(grant("ann", READ, "a"));
    await client.must(grant("ann", READWRITE, "a", "b"));
    await client.must(grant("ann", READ, "a", "b"));
    await client.enable();
    assert.equal(await client.status(PUT, await client.login("ann")), DENIED);
  },
);

bug("root's password changes → its old JWT cannot administer (AR-02)", async (client) => {
  const root = await client.enable();
  await client.must(
    authRequest({ type: "userChangePassword", name: "root", password: "new" }),
    root,
  );
  assert.notEqual(await client.status(authRequest({ type: "roleAdd", name: "r" }), root), "OK");
});

bug("a JWT from before a restore → it writes only if it reads (AR-02)", async (client, another) => {
  // The second server is like a backup that lacks the last change, with ann's old password.
  const restored = await another();
  for (const one of [client, restored]) await one.must(grant("ann", READWRITE, "a"));
  await client.must(authRequest({ type: "roleAdd", name: "later" }));
  for (const one of [client, restored]) await one.enable();
  const token = await client.login("ann");
  assert.notEqual(await restored.status(request(METHODS.range, { key }), token), "OK");
  assert.notEqual(await restored.status(PUT, token), "OK");
});

bug(
  "an inverted range → it needs permission for its key, whatever else is granted (AR-05)",
  async (client) => {
    const keys = ["b", "d", "f", "h", "j"];
    for (const one of keys) await client.must(grant("ann", READ, one, `${one}z`));
    await client.enable();
    const token = await client.login("ann");
    for (const one of keys) {
      const inverted = { key: Buffer.from(`${one}a`), rangeEnd: key };
      assert.equal(await client.status(request(METHODS.range, inverted), token), "OK");
    }
  },
);

bug(
  "a member cannot confirm that the caller is still root → no leader transfer (MA-08)",
  async (client) => {
    const root = await client.enable();
    const { bytes } = await client.must(request(METHODS.status, {}), root);
    const targetId = decodeHeaderOf(bytes).memberId;
    // A second voter that never starts takes the quorum away.
    const peerUrls = [`http://127.0.0.1:${await freePort()}`];
    await client.must(request(METHODS.memberAdd, { peerUrls }), root);
    assert.notEqual(await client.status(request(METHODS.moveLeader, { targetId }), root), "OK");
  },
);
