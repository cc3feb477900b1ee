/** Seeded random requests over a few users, roles, keys and leases, so that they often collide. */
import type { Prng } from "#base";
import { authRequest, grant, request, type Request } from "../../support/harness/auth.ts";
import { METHODS } from "../../support/harness/client.ts";

export const USERS = ["root", "ann", "bob", "zoë"];
const ROLES = ["root", "r1", "r2", "r3", ""];
const KEYS = ["a", "b", "b\0", "c", "d"];
const ENDS = ["", "", "", "b", "c", "e", "\0"];
const LEASES = [0n, 0n, 1n, 2n];

/** Never inverted, or etcd's verdict depends on the order of grants (etcd-access-bugs.test.ts). */
function span(prng: Prng) {
  const [key, end] = [prng.pick(KEYS), prng.pick(ENDS)];
  const isInverted = end > "\0" && end < key;
  return { key: Buffer.from(key), rangeEnd: Buffer.from(isInverted ? key : end) };
}

function put(prng: Prng) {
  const value = Buffer.from(String(prng.below(100)));
  return { key: span(prng).key, value, lease: prng.pick(LEASES), prevKv: prng.below(3) === 0 };
}

function operation(prng: Prng, depth: number): object {
  const choice = prng.below(depth < 2 ? 4 : 3);
  if (choice === 0) return { range: span(prng) };
  if (choice === 1) return { put: put(prng) };
  if (choice === 2) return { deleteRange: { ...span(prng), prevKv: prng.below(2) === 0 } };
  return { txn: txn(prng, depth + 1) };
}

function txn(prng: Prng, depth: number): object {
  const some = <T>(make: () => T): T[] => (prng.below(3) === 0 ? [] : [make()]);
  return {
    compare: some(() => span(prng)),
    success: some(() => operation(prng, depth)),
    failure: some(() => operation(prng, depth)),
  };
}

export function dataRequest(prng: Prng): Request {
  const id = prng.pick([1n, 2n]);
  const makers = [
    () => request(METHODS.range, span(prng)),
    () => request(METHODS.put, put(prng)),
    () => request(METHODS.put, put(prng)),
    () => request(METHODS.deleteRange, { ...span(prng), prevKv: prng.below(2) === 0 }),
    () => request(METHODS.txn, txn(prng, 0)),
    () => request(METHODS.txn, txn(prng, 0)),
    () => request(METHODS.leaseGrant, { id, ttl: 3_600n }),
    () => request(METHODS.leaseRevoke, { id }),
    () => request(METHODS.leaseTimeToLive, { id, keys: true }),
    () =>
      prng.pick([
        request(METHODS.leaseLeases, {}),
        request(METHODS.memberList, {}),
        request(METHODS.status, {}),
        request(METHODS.alarm, {}),
        request(METHODS.alarm, { action: 2, alarm: 1 }),
        request(METHODS.hashKv, {}),
        request(METHODS.compact, { revision: 1_000_000n }),
        request(METHODS.memberRemove, { id: 1n }),
      ]),
  ];
  return prng.pick(makers)();
}

export function managementRequest(prng: Prng): Request {
  const name = prng.pick(USERS);
  const role = prng.pick(ROLES);
  const password = `${name}-secret`;
  const granting = () => grant(role, prng.below(3), prng.pick([...KEYS, ""]), prng.pick(ENDS));
  const noPassword = name === "zoë" && prng.below(2) === 0;
  const makers = [
    () => authRequest({ type: "userAdd", name, password, options: { noPassword } }),
    () => authRequest({ type: "userAdd", name, password }),
    () => authRequest({ type: "roleAdd", name: role }),
    () => authRequest({ type: "roleAdd", name: role }),
    () => authRequest({ type: "userGrantRole", user: name, role: prng.pick(ROLES.slice(1)) }),
    () => authRequest({ type: "userGrantRole", user: name, role }),
    granting,
    granting,
    granting,
    () => authRequest({ type: "roleRevokePermission", role, ...span(prng) }),
    () => authRequest({ type: "userGet", name }),
    () => authRequest({ type: "roleGet", role }),
    () =>
      prng.pick([
        authRequest({ type: "userList" }),
        authRequest({ type: "roleList" }),
        authRequest({ type: "status" }),
      ]),
    () => authRequest({ type: "userRevokeRole", name, role }),
    () =>
      prng.pick([
        authRequest({ type: "userDelete", name }),
        authRequest({ type: "roleDelete", role }),
        authRequest({ type: "userChangePassword", name, password }),
        authRequest({ type: "roleGrantPermission", name: role }),
      ]),
  ];
  return prng.pick(makers)();
}
