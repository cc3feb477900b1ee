import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { errors } from "#errors";
import { type AuthRequest, emptyPutRequest } from "#wire";
import { Authorizer } from "./authorizer.ts";
import { bcryptHasher } from "./bcrypt.ts";
import { applyAuthRequest } from "./changes.ts";
import { AuthStore } from "./store.ts";

/** ann may write the keys from "a" to "b". */
function setUp() {
  const backend = new MemoryBackend();
  const store = new AuthStore(backend);
  const user = { password: "", hashedPassword: "", options: undefined };
  const perm = { permType: 1, key: Buffer.from("a"), rangeEnd: Buffer.from("b") };
  const requests: AuthRequest[] = [
    { type: "userAdd", name: "root", ...user },
    { type: "userAdd", name: "ann", ...user },
    { type: "roleAdd", name: "app" },
    { type: "roleGrantPermission", name: "app", perm },
    { type: "userGrantRole", user: "root", role: "root" },
    { type: "userGrantRole", user: "ann", role: "app" },
    { type: "enable" },
  ];
  for (const request of requests) assert.equal(applyAuthRequest(store, request), undefined);
  return { backend, store };
}

test("auth store: reopening it from the backend gives the same users, permissions and revision", () => {
  const { backend, store } = setUp();
  const again = new AuthStore(backend);
  assert.deepEqual([again.isEnabled, again.revision], [true, store.revision]);
  assert.deepEqual(again.userNames(), ["ann", "root"]);
  assert.deepEqual(
    [again.may("ann", "write", "a1", ""), again.may("ann", "read", "a1", "")],
    [true, false],
  );
});

test("Authorizer: a user's permission on a lease's keys is checked once for repeated puts, and again after another user attaches a key", () => {
  const { store } = setUp();
  const keys: string[] = [];
  let reads = 0;
  const authorizer = new Authorizer(store, () => ((reads += 1), keys));
  const put = (username: string, key: string, authRevision = store.revision) => {
    const denial = authorizer.checkPut(
      { username, authRevision },
      { ...emptyPutRequest(), key, lease: 1n },
    );
    if (denial === undefined) keys.push(key);
    return denial;
  };
  for (let count = 0; count < 100; count += 1) assert.equal(put("ann", `a${count}`), undefined);
  assert.equal(reads, 1);
  assert.equal(put("ann", "a", store.revision - 1), errors.AuthOldRevision);
  assert.equal(put("root", "secret"), undefined);
  assert.equal(put("ann", "a"), errors.PermissionDenied);
});

test("Authorizer: two users attach 10 000 keys to a lease in turn → its keys are read once", () => {
  const { store } = setUp();
  let reads = 0;
  const authorizer = new Authorizer(store, () => ((reads += 1), []));
  for (let count = 0; count < 10_000; count += 1) {
    const caller = { username: count % 2 === 0 ? "ann" : "root", authRevision: store.revision };
    const put = { ...emptyPutRequest(), key: `a${count}`, lease: 1n };
    assert.equal(authorizer.checkPut(caller, put), undefined);
  }
  assert.equal(reads, 1);
});

test("auth changes: a plain password from etcd 3.4 → the same valid hash on every member", async () => {
  const [first, second] = [setUp(), setUp()].map(({ store }) => {
    applyAuthRequest(store, {
      type: "userChangePassword",
      name: "ann",
      password: "pw",
      hashedPassword: "",
    });
    return store.user("ann")?.passwordHash ?? Buffer.alloc(0);
  });
  assert.deepEqual(first, second);
  const hasher = bcryptHasher(4, 1);
  assert.equal(await hasher.verify(Buffer.from("pw"), first as Buffer), true);
  assert.equal(await hasher.verify(Buffer.from("pW"), first as Buffer), false);
  assert.equal(await hasher.verify(Buffer.from(""), Buffer.from("not a hash")), false);
});

test("auth changes: a role is deleted → only the users who had it are written", () => {
  const { store } = setUp();
  const { writes } = store;
  assert.equal(applyAuthRequest(store, { type: "roleDelete", role: "app" }), undefined);
  assert.deepEqual([store.user("ann")?.roles, store.user("root")?.roles], [[], ["root"]]);
  assert.equal(store.writes - writes, 2);
});
