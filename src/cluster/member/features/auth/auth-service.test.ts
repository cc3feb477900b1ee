import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { ANONYMOUS, applyAuthRequest, Authorizer, AuthStore, bcryptHasher } from "#auth";
import { MemoryBackend } from "#fakes/memory-backend";
import { errors } from "#errors";
import { systemDigests, systemEntropy } from "#host";
import { fakeLogger, ManualTime, plainHasher } from "#fakes";
import type { TokenClaims, TokenSigner } from "#io";
import type { AuthRequest } from "#wire";
import { AuthService } from "./auth-service.ts";
import { PASSWORD_CHECKS_WAITING_MAX, Passwords } from "./passwords.ts";

const never = (): boolean => false;

const PLAIN_SIGNER: TokenSigner = {
  keyId: "plain",
  ttlMs: 60_000,
  canSign: true,
  sign: (claims) => Promise.resolve(JSON.stringify(claims)),
  verify: (token) => Promise.resolve(JSON.parse(token) as TokenClaims),
};

/** Sets up member 1 of two. Each proposal runs `world.beforeApply` and is then applied at once. */
function setUp(backend = new MemoryBackend(), signer?: TokenSigner) {
  const world = { nowMs: 0, beforeApply: () => {} };
  const store = new AuthStore(backend);
  const machine = { auth: store, authorizer: new Authorizer(store, () => []), appliedIndex: 0 };
  const apply = (request: AuthRequest) => {
    machine.appliedIndex += 1;
    const error = applyAuthRequest(machine.auth, request);
    if (error === undefined) service.applied(request, machine.appliedIndex);
    return error;
  };
  const logger = fakeLogger();
  const service: AuthService = new AuthService({
    id: 1n,
    auth: { hasher: plainHasher(), signer, simpleTokenTtlMs: 1_000 },
    state: { current: { machine, backend } },
    driver: world,
    lifecycle: { isHalted: false },
    proposer: {
      propose: (operation, waiter) => {
        assert.ok(operation.kind === "auth");
        world.beforeApply();
        const error = apply(operation.auth);
        if (error === undefined) waiter.done({ kind: "auth", index: machine.appliedIndex });
        else waiter.refused(error);
      },
    },
    barrier: { readIndex: (waiter: { done(): void }) => waiter.done() },
    negotiation: { hasEtcd: false },
    clock: new ManualTime(),
    digests: systemDigests,
    entropy: systemEntropy,
    logger,
  });
  const password = async (text: string) => ({
    name: "root",
    password: "",
    hashedPassword: (await service.hashPassword(text)).toString("base64"),
  });
  const enable = async () => {
    apply({ type: "userAdd", ...(await password("pw")), options: undefined });
    apply({ type: "userGrantRole", user: "root", role: "root" });
    apply({ type: "enable" });
  };
  const replace = (auth: AuthStore) => {
    const previous = { machine: { ...machine } };
    machine.auth = auth;
    service.storeReplaced(previous.machine.auth);
  };
  return { world, service, apply, password, enable, replace, logger };
}

test("AuthService: a simple token stays valid while it is used, and expires when unused (AR-01)", async () => {
  const { world, service, enable } = setUp();
  await enable();
  const token = await service.login("root", "pw", never);
  assert.match(token, /^[a-zA-Z]{16}\.3$/);
  const users = [900, 1_800, 2_900].map((nowMs) => {
    world.nowMs = nowMs;
    const caller = service.callerOf(token, "client");
    return "username" in caller ? caller.username : caller;
  });
  assert.deepEqual(users, ["root", "root", errors.InvalidAuthToken]);
});

test("AuthService: a login gets no token if the password changes while it is in progress", async () => {
  const { world, service, apply, password, enable } = setUp();
  await enable();
  const changed = await password("new");
  world.beforeApply = () => void apply({ type: "userChangePassword", ...changed });
  await assert.rejects(service.login("root", "pw", never), errors.AuthFailed);
});

test("AuthService: a snapshot with a new password invalidates old tokens, and notifies onChange listeners", async () => {
  const { service, enable, replace } = setUp();
  await enable();
  const token = await service.login("root", "pw", never);
  const other = setUp();
  await other.enable();
  other.apply({ type: "userChangePassword", ...(await other.password("new")) });
  let changes = 0;
  service.onChange(() => void (changes += 1));
  replace(other.service.store as AuthStore);
  assert.deepEqual([service.callerOf(token, "client"), changes], [errors.InvalidAuthToken, 1]);
});

test("AuthService: a snapshot covers a disable and an enable → old tokens end, and cannot be adopted", async () => {
  const [{ service, enable, replace }, other] = [setUp(), setUp()];
  await Promise.all([enable(), other.enable()]);
  const token = await service.login("root", "pw", never);
  const owner = service.ownerOf(token)!;
  for (const type of ["disable", "enable"] as const) other.apply({ type });
  replace(other.service.store as AuthStore);
  service.adopt(token, owner);
  assert.equal(service.callerOf(token, "client"), errors.InvalidAuthToken);
});

test("AuthService: a restart → a JWT outlives changes to roles, but not a disable or a change that it has not seen", async () => {
  const roleAdd = { type: "roleAdd", name: "r" } as const;
  const toggle = [{ type: "disable" }, { type: "enable" }] as const;
  const cases: [seen: AuthRequest[], unseen: AuthRequest[], isValid: boolean][] = [
    [[roleAdd], [], true],
    [[...toggle, roleAdd], [], false],
    // An older release has run on the store.
    [[roleAdd], [...toggle], false],
  ];
  for (const [seen, unseen, isValid] of cases) {
    const backend = new MemoryBackend();
    const before = setUp(backend, PLAIN_SIGNER);
    await before.enable();
    const token = await before.service.login("root", "pw", never);
    for (const request of seen) before.apply(request);
    for (const request of unseen) applyAuthRequest(new AuthStore(backend), request);
    const { service } = setUp(backend, PLAIN_SIGNER);
    await service.prepare(token);
    const root = { username: "root", authRevision: service.store.revision };
    assert.deepEqual(service.callerOf(token, "client"), isValid ? root : errors.AuthOldRevision);
  }
});

test("AuthService: root's JWT from etcd → identifies nobody after a password change", async () => {
  const { service, apply, enable, password } = setUp(undefined, PLAIN_SIGNER);
  await enable();
  const { revision } = service.store;
  const token = await PLAIN_SIGNER.sign({ username: "root", revision, expiresAtMs: 2 ** 52 });
  await service.prepare(token);
  assert.deepEqual(service.callerOf(token, "client"), { username: "root", authRevision: revision });
  apply({ type: "userChangePassword", ...(await password("new")) });
  assert.equal(service.callerOf(token, "client"), errors.AuthOldRevision);
});

test("AuthService: a role has a permission beside a later, lower one → a warning names it, until it is granted again", async () => {
  const { service, apply, replace, logger } = setUp();
  const key = Buffer.from("a");
  const grant = (permType: number, end: string): AuthRequest => {
    const perm = { permType, key, rangeEnd: Buffer.from(end) };
    return { type: "roleGrantPermission", name: "app", perm };
  };
  apply({ type: "roleAdd", name: "app" });
  for (const request of [grant(0, ""), grant(2, "b"), grant(0, "b")]) apply(request);
  const warn = mock.method(logger, "warn");
  replace(service.store as AuthStore);
  await service.change(grant(0, "b"), ANONYMOUS);
  replace(service.store as AuthStore);
  assert.deepEqual(
    warn.mock.calls.map((call) => call.arguments[1]),
    [{ roles: "app" }],
  );
  assert.deepEqual(
    service.store.role("app")?.permissions.map(({ type }) => type),
    [0, 0],
  );
});

test("AuthService: a permission is lowered beside another → watches are checked only on the result, unless it ends reading", async () => {
  for (const [lowered, expected] of [
    [0, [[0, 0]]],
    [1, [[0], [0, 1]]],
  ]) {
    const { service, apply } = setUp();
    const grant = (permType: number, end: string): AuthRequest => {
      const perm = { permType, key: Buffer.from("a"), rangeEnd: Buffer.from(end) };
      return { type: "roleGrantPermission", name: "app", perm };
    };
    apply({ type: "roleAdd", name: "app" });
    for (const request of [grant(0, ""), grant(2, "b")]) apply(request);
    const checked = [];
    service.onChange(() =>
      checked.push(service.store.role("app").permissions.map(({ type }) => type)),
    );
    await service.change(grant(lowered, "b"), ANONYMOUS);
    assert.deepEqual(checked, expected);
  }
});

test("AuthService: the grant of a lowered permission never follows its revoke → watches are checked after 5 s", () => {
  const { service, apply } = setUp();
  const range = { key: Buffer.from("a"), rangeEnd: Buffer.from("b") };
  apply({ type: "roleAdd", name: "app" });
  apply({ type: "roleGrantPermission", name: "app", perm: { permType: 2, ...range } });
  let checks = 0;
  service.onChange(() => (checks += 1));
  apply({ type: "roleRevokePermission", role: "app", ...range, keepsWatches: true });
  const checksAt = (nowMs: number) => (service.tick(nowMs), checks);
  assert.deepEqual([4_999, 5_000, 9_000].map(checksAt), [0, 1, 1]);
});

test("Passwords: a flood of guesses is checked one at a time from a bounded queue, skipping canceled calls", async () => {
  const gate = Promise.withResolvers<boolean>();
  let checks = 0;
  const hasher = {
    ...plainHasher(),
    verify: () => {
      checks += 1;
      return gate.promise;
    },
  };
  const passwords = new Passwords(hasher, systemDigests, systemEntropy);
  const guess = (at: number) =>
    passwords.matches(`${at}`, Buffer.from("h"), () => at > 1).catch((error) => error.id);
  const guesses = Array.from({ length: PASSWORD_CHECKS_WAITING_MAX + 2 }, (_, at) => guess(at));
  assert.equal(await guesses.at(-1), "TooManyRequests");
  assert.equal(checks, 1);
  gate.resolve(false);
  assert.deepEqual((await Promise.all(guesses)).slice(0, 3), [false, false, "Timeout"]);
  assert.equal(checks, 2);
});

test("Passwords: an older etcd stored a password of more than 72 bytes → it works, but cannot be set again", async () => {
  const passwords = new Passwords(bcryptHasher(4, 1), systemDigests, systemEntropy);
  const long = "0123456789".repeat(8);
  const stored = await passwords.hash(long.slice(0, 72));
  assert.equal(await passwords.matches(long, stored, never), true);
  assert.equal(await passwords.matches(`${long.slice(0, 71)}x`, stored, never), false);
  await assert.rejects(passwords.hash(long), errors.PasswordTooLong);
});
