/** Chooses changes of rights, and converts them to and from the requests of the Auth service. */
import type { Prng } from "#base";
import type { AuthRequest } from "#wire";
import { authRequest, grant, type Request } from "../../../support/harness/auth.ts";
import type { Change, Keys, Mode, Rights } from "../../../support/model/permissions.ts";

export const USERS = ["ann", "bob"];
const ROLES = ["one", "two"];
/** In the order of the API's numbers. */
const MODES: readonly Mode[] = ["read", "write", "readwrite"];
/** Several begin at one key, which is when etcd adds a grant beside the one that it replaces. */
const GRANTED: readonly Keys[] = [
  { key: "a", end: "" },
  { key: "a", end: "b" },
  { key: "a", end: "\0" },
  { key: "b", end: "m" },
];

export const FIRST_CHANGES: readonly Change[] = [
  ...["root", ...USERS].map((user): Change => ({ kind: "addUser", user, password: user })),
  ...ROLES.map((role): Change => ({ kind: "addRole", role })),
  ...GRANTED.map((keys): Change => ({ kind: "grant", role: "one", keys, mode: "readwrite" })),
  { kind: "grantRole", user: "root", role: "root" },
  { kind: "grantRole", user: "ann", role: "one" },
  { kind: "grantRole", user: "bob", role: "root" },
];

/** A change that is likely to succeed. `password` must be new. */
export function nextChange(prng: Prng, rights: Rights, password: string): Change {
  const [user, role, keys] = [prng.pick(USERS), prng.pick(ROLES), prng.pick(GRANTED)];
  if (!rights.isEnabled && prng.chance(0.7)) return { kind: "enable" };
  const held = rights.users[user]?.roles;
  if (held === undefined) return { kind: "addUser", user, password };
  if (rights.roles[role] === undefined) return { kind: "addRole", role };
  const toggle = (name: string): Change => ({
    kind: held.includes(name) ? "revokeRole" : "grantRole",
    user,
    role: name,
  });
  if (prng.chance(0.3)) return { kind: "grant", role, keys, mode: prng.pick(MODES) };
  if (prng.chance(0.5)) return toggle(prng.pick([role, "root"]));
  return prng.pick<Change>([
    { kind: "revoke", role, keys },
    { kind: "setPassword", user, password },
    { kind: "setPassword", user, password },
    { kind: "disable" },
    { kind: "disable" },
    prng.chance(0.7) ? { kind: "deleteUser", user } : { kind: "deleteRole", role },
  ]);
}

export function requestOf(change: Change): Request {
  switch (change.kind) {
    case "enable":
    case "disable":
      return authRequest({ type: change.kind });
    case "addUser":
    case "setPassword": {
      const type = change.kind === "addUser" ? "userAdd" : "userChangePassword";
      return authRequest({ type, name: change.user, password: change.password });
    }
    case "deleteUser":
      return authRequest({ type: "userDelete", name: change.user });
    case "addRole":
      return authRequest({ type: "roleAdd", name: change.role });
    case "deleteRole":
      return authRequest({ type: "roleDelete", role: change.role });
    case "grantRole":
      return authRequest({ type: "userGrantRole", user: change.user, role: change.role });
    case "revokeRole":
      return authRequest({ type: "userRevokeRole", name: change.user, role: change.role });
    case "grant":
      return grant(change.role, MODES.indexOf(change.mode), change.keys.key, change.keys.end);
    case "revoke": {
      const [key, rangeEnd] = [Buffer.from(change.keys.key), Buffer.from(change.keys.end)];
      return authRequest({ type: "roleRevokePermission", role: change.role, key, rangeEnd });
    }
  }
}

/** The change that a log entry asks for, if any. */
export function changeIn(request: AuthRequest): Change | undefined {
  const keysOf = ({ key, rangeEnd }: { key: Buffer; rangeEnd: Buffer }): Keys => ({
    key: key.toString(),
    end: rangeEnd.toString(),
  });
  switch (request.type) {
    case "enable":
    case "disable":
      return { kind: request.type };
    case "userAdd":
    case "userChangePassword": {
      // The hash of `plainHasher` is a salt, a colon, and the password in hexadecimal.
      const password = Buffer.from(atob(request.hashedPassword).split(":")[1]!, "hex").toString();
      return { kind: "setPassword", user: request.name, password };
    }
    case "userDelete":
      return { kind: "deleteUser", user: request.name };
    case "roleAdd":
      return { kind: "addRole", role: request.name };
    case "roleDelete":
      return { kind: "deleteRole", role: request.role };
    case "userGrantRole":
      return { kind: "grantRole", user: request.user, role: request.role };
    case "userRevokeRole":
      return { kind: "revokeRole", user: request.name, role: request.role };
    case "roleGrantPermission": {
      const perm = request.perm!;
      return { kind: "grant", role: request.name, keys: keysOf(perm), mode: MODES[perm.permType]! };
    }
    case "roleRevokePermission":
      return { kind: "revoke", role: request.role, keys: keysOf(request) };
    case "authenticate":
    case "status":
    case "userGet":
    case "userList":
    case "roleGet":
    case "roleList":
      return undefined;
  }
}
