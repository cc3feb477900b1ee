/** etcdserverpb.Auth (AU-01 to AU-16): logins, and the management of users and roles. */
import { authFields, denials, KEY_BYTES_MAX } from "#audit/call-fields";
import { type Caller, PermissionType, ROOT, wirePermissions } from "#auth";
import { errors } from "#errors";
import type { ServerStream } from "#grpc";
import type { Presence } from "#scheduler";
import {
  type AuthRequest,
  type AuthRequestType,
  AuthEnableResponseSchema,
  AuthenticateRequestSchema,
  AuthenticateResponseSchema,
  AuthRoleGetResponseSchema,
  AuthRoleListResponseSchema,
  AuthStatusResponseSchema,
  AuthUserGetResponseSchema,
  AuthUserListResponseSchema,
  decodeAuthRequest,
  decodeMessage,
  encodeMessage,
} from "#wire";
import { deny } from "./access.ts";
import { afterReadIndex, attempt, coldHeader, type RpcContext } from "./context.ts";
import { encodeField, originOf, SESSION_FIELD } from "./failover/protocol.ts";
import { ROOT_ONLY } from "./policy.ts";
import { asRoot, type Declaration, type Service } from "./service.ts";

/**
 * The maximum length of a new user or role name. There is a limit because the name is used as a
 * storage key. A longer name fails with `invalid auth management`.
 */
const NAME_BYTES_MAX = 1_024;
const PERMISSION_TYPES: ReadonlySet<number> = new Set(Object.values(PermissionType));
const ROOT_PERMISSIONS = [{ type: PermissionType.READWRITE, key: "", rangeEnd: "\0" }];

/**
 * The default policy of the Auth methods. Each handler authorizes the caller itself, after a
 * ReadIndex round, so that it sees the latest users and roles.
 */
const POLICY = {
  ...ROOT_ONLY,
  caller: "handler",
  scope: "read",
  inQuarantine: "served if cluster-wide",
} as const;

export const AUTH: Service = {
  name: "etcdserverpb.Auth",
  methods: {
    Authenticate: {
      ...POLICY,
      hasPassword: true,
      // An operator must be able to log in to examine a quarantined member.
      inQuarantine: "served",
      handle: (context, call, bytes) =>
        attempt(context, call, () => authenticate(context, call, bytes)),
      audit: {
        when: "login",
        fields: (bytes) => ({ user: decodeMessage(AuthenticateRequestSchema, bytes).name }),
      },
      gateway: ["auth/authenticate"],
    },
    AuthEnable: changing("enable", "auth/enable"),
    AuthDisable: changing("disable", "auth/disable"),
    UserAdd: changing("userAdd", "auth/user/add"),
    UserDelete: changing("userDelete", "auth/user/delete"),
    UserChangePassword: changing("userChangePassword", "auth/user/changepw"),
    UserGrantRole: changing("userGrantRole", "auth/user/grant"),
    UserRevokeRole: changing("userRevokeRole", "auth/user/revoke"),
    RoleAdd: changing("roleAdd", "auth/role/add"),
    RoleDelete: changing("roleDelete", "auth/role/delete"),
    RoleGrantPermission: changing("roleGrantPermission", "auth/role/grant"),
    RoleRevokePermission: changing("roleRevokePermission", "auth/role/revoke"),
    AuthStatus: { ...reading(status, "auth/status"), inQuarantine: "served" },
    UserGet: reading(getUser, "auth/user/get"),
    UserList: reading(listUsers, "auth/user/list"),
    RoleGet: reading(getRole, "auth/role/get"),
    RoleList: reading(listRoles, "auth/role/list"),
  },
};

/**
 * Declares a method that changes the auth settings. It requires root before proposing, so that
 * unauthorized callers cannot queue bcrypt work or grow the log. The root role is checked again
 * when the entry is applied.
 */
function changing(type: AuthRequestType, path: string): Declaration {
  const decode = (bytes: Buffer): AuthRequest => decodeAuthRequest(type, bytes);
  const hasFields = type !== "enable" && type !== "disable";
  return {
    ...POLICY,
    scope: "write",
    hasPassword: type === "userAdd" || type === "userChangePassword",
    handle: asRoot((context, bytes, caller, call) => change(context, decode(bytes), caller, call)),
    audit: denials((bytes) => (hasFields ? authFields(decode(bytes), KEY_BYTES_MAX) : undefined)),
    gateway: [path],
  };
}

/** Handles a read-only Auth method, and returns the encoded response. */
type Read = (context: RpcContext, call: ServerStream, bytes: Buffer) => Buffer;

function reading(read: Read, path: string): Declaration {
  return {
    ...POLICY,
    handle: (context, call, bytes) =>
      afterReadIndex(context, call, () => call.respond(read(context, call, bytes))),
    audit: denials(),
    gateway: [path],
  };
}

async function authenticate(context: RpcContext, call: ServerStream, bytes: Buffer): Promise<void> {
  const { name, password } = decodeMessage(AuthenticateRequestSchema, bytes);
  const token = await context.member.auth.login(name, password, () => call.isOver, call);
  // If the login was forwarded, tell the forwarding member which user owns the new token. That
  // member may be unable to apply the log entry that issued the token, but must still recognize the
  // token in calls that it serves locally.
  const owner = originOf(call) && context.member.auth.ownerOf(token);
  if (owner && !call.isOver) call.addHeader(SESSION_FIELD, encodeField({ token, owner }));
  call.respond(encodeMessage(AuthenticateResponseSchema, { header: coldHeader(context), token }));
}

async function change(
  context: RpcContext,
  request: AuthRequest,
  caller: Caller,
  call: Presence,
): Promise<Buffer> {
  const isNew = request.type === "userAdd" || request.type === "roleAdd";
  if (isNew && Buffer.byteLength(request.name) > NAME_BYTES_MAX) throw errors.InvalidAuthMgmt;
  // A permission of an unknown type allows nothing, and would replace one that does.
  const type = request.type === "roleGrantPermission" ? request.perm?.permType : undefined;
  if (type !== undefined && !PERMISSION_TYPES.has(type)) throw errors.InvalidAuthMgmt;
  await context.member.auth.change(await withHashedPassword(context, request), caller, call);
  // Any of the response schemas will do: all auth changes have the same response layout.
  return encodeMessage(AuthEnableResponseSchema, { header: coldHeader(context) });
}

/** Replaces the password with its hash, so that no password enters the log (AU-05, AU-09). */
async function withHashedPassword(
  { member }: RpcContext,
  request: AuthRequest,
): Promise<AuthRequest> {
  if (request.type !== "userAdd" && request.type !== "userChangePassword") return request;
  const isNeeded =
    request.type === "userAdd" ? request.options?.noPassword !== true : request.password !== "";
  if (!isNeeded || (request.password === "" && request.hashedPassword !== "")) {
    return { ...request, password: "" };
  }
  const hash = await member.auth.hashPassword(request.password);
  return { ...request, password: "", hashedPassword: hash.toString("base64") };
}

function status(context: RpcContext, call: ServerStream): Buffer {
  // No permission is required. As in etcd, an invalid token still fails: `callerOf` throws.
  context.access.callerOf(call);
  const { isEnabled: enabled, revision } = context.member.auth.store;
  const response = { header: coldHeader(context), enabled, authRevision: BigInt(revision) };
  return encodeMessage(AuthStatusResponseSchema, response);
}

function getUser(context: RpcContext, call: ServerStream, bytes: Buffer): Buffer {
  const { name } = decodeAuthRequest("userGet", bytes);
  const { store, authorizer } = context.member.auth;
  const caller = context.access.callerOf(call);
  if (name !== caller.username) deny(authorizer.checkRoot(caller));
  const user = store.user(name);
  if (user === undefined) throw errors.UserNotFound;
  const response = { header: coldHeader(context), roles: [...user.roles] };
  return encodeMessage(AuthUserGetResponseSchema, response);
}

function getRole(context: RpcContext, call: ServerStream, bytes: Buffer): Buffer {
  const { role: name } = decodeAuthRequest("roleGet", bytes);
  const { store, authorizer } = context.member.auth;
  const caller = context.access.callerOf(call);
  if (store.user(caller.username)?.roles.includes(name) !== true) {
    deny(authorizer.checkRoot(caller));
  }
  const role = store.role(name);
  if (role === undefined) throw errors.RoleNotFound;
  const perm = wirePermissions(name === ROOT ? { permissions: ROOT_PERMISSIONS } : role);
  return encodeMessage(AuthRoleGetResponseSchema, { header: coldHeader(context), perm });
}

function listUsers(context: RpcContext, call: ServerStream): Buffer {
  const { store, authorizer } = context.member.auth;
  deny(authorizer.checkRoot(context.access.callerOf(call)));
  const response = { header: coldHeader(context), users: store.userNames() };
  return encodeMessage(AuthUserListResponseSchema, response);
}

function listRoles(context: RpcContext, call: ServerStream): Buffer {
  const { store, authorizer } = context.member.auth;
  deny(authorizer.checkRoot(context.access.callerOf(call)));
  const response = { header: coldHeader(context), roles: store.roleNames() };
  return encodeMessage(AuthRoleListResponseSchema, response);
}
