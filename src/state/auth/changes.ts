/**
 * Applies the requests of the Auth service (AU-01 to AU-16). The results, the precedence of errors
 * and the auth revision follow etcd exactly, because etcd and Holdfast members may apply the same
 * log.
 */
import { assert } from "#base";
import { type EtcdError, errors } from "#errors";
import type { AuthRequest } from "#wire";
import { hashInApply } from "./bcrypt.ts";
import { type AuthStore, sortedNames } from "./store.ts";
import { ROOT } from "./types.ts";

type Outcome = EtcdError | undefined;

const BASE64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;

/** Whether only root may send the request while authentication is on. */
export function needsRoot({ type }: AuthRequest): boolean {
  return type !== "authenticate" && type !== "status" && type !== "userGet" && type !== "roleGet";
}

/**
 * Applies an auth request. If it returns an error, nothing changed. The caller must already have
 * enforced `needsRoot`.
 */
export function applyAuthRequest(store: AuthStore, request: AuthRequest): Outcome {
  const { writes } = store;
  // An imported store may already lack root, so assert only that no request causes a lockout.
  const wasLockedOut = isLockedOut(store);
  const outcome = dispatch(store, request);
  if (store.writes !== writes) {
    assert(outcome === undefined, "auth: a refused request must not change a user or role");
    // Without a new auth revision, cached permissions and older tokens would stay valid.
    store.bumpRevision();
  }
  assert(wasLockedOut || !isLockedOut(store), "auth: root must keep its role while auth is on");
  return outcome;
}

function isLockedOut(store: AuthStore): boolean {
  return store.isEnabled && store.user(ROOT)?.roles.includes(ROOT) !== true;
}

function dispatch(store: AuthStore, request: AuthRequest): Outcome {
  switch (request.type) {
    case "enable":
      return enable(store);
    case "disable":
      return disable(store);
    case "authenticate":
      return authenticate(store, request.name);
    case "userAdd":
      return addUser(store, request);
    case "userDelete":
      return deleteUser(store, request.name);
    case "userChangePassword":
      return changePassword(store, request);
    case "userGrantRole":
      return grantRole(store, request);
    case "userRevokeRole":
      return revokeRole(store, request);
    case "roleAdd":
      return addRole(store, request.name);
    case "roleDelete":
      return deleteRole(store, request.role);
    case "roleGrantPermission":
      return grantPermission(store, request);
    case "roleRevokePermission":
      return revokePermission(store, request);
    // etcd members write these read-only requests to the Raft log too. Only the member that
    // proposed them needs the result.
    case "status":
    case "userGet":
    case "userList":
    case "roleGet":
    case "roleList":
      return undefined;
  }
}

function enable(store: AuthStore): Outcome {
  if (store.isEnabled) return undefined;
  if (store.user(ROOT) === undefined) return errors.RootUserNotExist;
  if (!store.isRoot(ROOT)) return errors.RootRoleNotExist;
  store.setMode("on");
  return undefined;
}

function disable(store: AuthStore): Outcome {
  if (store.mode === "off") return undefined;
  store.setMode("off");
  store.bumpRevision();
  return undefined;
}

/**
 * Applies a login. The proposing member has already checked the password, and creates the token
 * once this has succeeded.
 */
function authenticate(store: AuthStore, name: string): Outcome {
  if (!store.isEnabled) return errors.AuthNotEnabled;
  const user = store.user(name);
  return user === undefined || user.options?.noPassword === true ? errors.AuthFailed : undefined;
}

/** Returns the password hash to store. Undefined if the request's hash is not valid base64. */
function passwordHashOf(
  store: AuthStore,
  { name, password, hashedPassword }: AuthRequest<"userAdd" | "userChangePassword">,
  isWithoutPassword: boolean,
): Buffer | undefined {
  if (isWithoutPassword) return Buffer.alloc(0);
  if (password !== "" && hashedPassword === "") {
    return hashInApply(password, `${store.revision} ${name}`);
  }
  const text = hashedPassword.replaceAll(/[\r\n]/g, "");
  return BASE64.test(text) ? Buffer.from(text, "base64") : undefined;
}

function addUser(store: AuthStore, request: AuthRequest<"userAdd">): Outcome {
  const { name, options = { noPassword: false } } = request;
  if (name === "") return errors.UserEmpty;
  if (store.user(name) !== undefined) return errors.UserAlreadyExist;
  const passwordHash = passwordHashOf(store, request, options.noPassword);
  if (passwordHash === undefined) return errors.NoPasswordUser;
  store.putUser({ name, passwordHash, roles: [], options });
  return undefined;
}

function deleteUser(store: AuthStore, name: string): Outcome {
  if (store.isEnabled && name === ROOT) return errors.InvalidAuthMgmt;
  if (store.user(name) === undefined) return errors.UserNotFound;
  store.deleteUser(name);
  return undefined;
}

function changePassword(store: AuthStore, request: AuthRequest<"userChangePassword">): Outcome {
  const user = store.user(request.name);
  if (user === undefined) return errors.UserNotFound;
  const passwordHash = passwordHashOf(store, request, user.options?.noPassword === true);
  if (passwordHash === undefined) return errors.NoPasswordUser;
  store.putUser({ ...user, passwordHash });
  return undefined;
}

function grantRole(store: AuthStore, { user: name, role }: AuthRequest<"userGrantRole">): Outcome {
  const user = store.user(name);
  if (user === undefined) return errors.UserNotFound;
  if (role !== ROOT && store.role(role) === undefined) return errors.RoleNotFound;
  if (user.roles.includes(role)) return undefined;
  store.putUser({ ...user, roles: sortedNames([...user.roles, role]) });
  return undefined;
}

function revokeRole(store: AuthStore, { name, role }: AuthRequest<"userRevokeRole">): Outcome {
  if (store.isEnabled && name === ROOT && role === ROOT) return errors.InvalidAuthMgmt;
  const user = store.user(name);
  if (user === undefined) return errors.UserNotFound;
  if (!user.roles.includes(role)) return errors.RoleNotGranted;
  store.putUser({ ...user, roles: user.roles.filter((other) => other !== role) });
  return undefined;
}

function addRole(store: AuthStore, name: string): Outcome {
  if (name === "") return errors.RoleEmpty;
  if (store.role(name) !== undefined) return errors.RoleAlreadyExist;
  store.putRole({ name, permissions: [] });
  return undefined;
}

function deleteRole(store: AuthStore, role: string): Outcome {
  if (store.isEnabled && role === ROOT) return errors.InvalidAuthMgmt;
  if (store.role(role) === undefined) return errors.RoleNotFound;
  store.deleteRole(role);
  for (const user of store.usersWith(role)) {
    store.putUser({ ...user, roles: user.roles.filter((other) => other !== role) });
  }
  return undefined;
}

function grantPermission(
  store: AuthStore,
  { name, perm }: AuthRequest<"roleGrantPermission">,
): Outcome {
  if (perm === undefined) return errors.PermissionNotGiven;
  const key = perm.key.toString("latin1");
  const rangeEnd = perm.rangeEnd.toString("latin1");
  const isRange = rangeEnd === "" || rangeEnd === "\0" || key < rangeEnd;
  if (key === "" || !isRange) return errors.InvalidAuthMgmt;
  const role = store.role(name);
  if (role === undefined) return errors.RoleNotFound;
  const granted = { type: perm.permType, key, rangeEnd };
  const permissions = [...role.permissions];
  // As in etcd, look only at the first permission with this key. Replace it if its range end
  // matches too, and otherwise add a new permission. grants.ts makes up for that before proposing.
  const first = permissions.findIndex((other) => other.key === key);
  if (permissions[first]?.rangeEnd === rangeEnd) permissions[first] = granted;
  else permissions.splice(permissions.findLastIndex((other) => other.key <= key) + 1, 0, granted);
  store.putRole({ name, permissions });
  return undefined;
}

function revokePermission(store: AuthStore, request: AuthRequest<"roleRevokePermission">): Outcome {
  const role = store.role(request.role);
  if (role === undefined) return errors.RoleNotFound;
  const key = request.key.toString("latin1");
  const rangeEnd = request.rangeEnd.toString("latin1");
  const permissions = role.permissions.filter(
    (other) => other.key !== key || other.rangeEnd !== rangeEnd,
  );
  if (permissions.length === role.permissions.length) return errors.PermissionNotGranted;
  store.putRole({ ...role, permissions });
  return undefined;
}
