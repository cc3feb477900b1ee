/** etcdserverpb.Auth (AU-01 to AU-16): logins, and the management of users and roles. */
import { type Caller, PermissionType, ROOT, wirePermissions } from "#auth";
import { errors } from "#errors";
import type { Method, ServerStream } from "#grpc";
import {
  type AuthRequest,
  type AuthRequestType,
  AuthChangeResponseSchema,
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
import { afterReadIndex, attemptAsync, coldHeader, type RpcContext } from "./context.ts";
import { rootMethod } from "./root-method.ts";

/** Limit on a user or role name, which is a store key. If exceeded: `invalid auth management`. */
const NAME_BYTES_MAX = 1_024;
const ROOT_PERMISSIONS = [{ type: PermissionType.READWRITE, key: "", rangeEnd: "\0" }];

const CHANGES: Readonly<Record<string, AuthRequestType>> = {
  AuthEnable: "enable",
  AuthDisable: "disable",
  UserAdd: "userAdd",
  UserDelete: "userDelete",
  UserChangePassword: "userChangePassword",
  UserGrantRole: "userGrantRole",
  UserRevokeRole: "userRevokeRole",
  RoleAdd: "roleAdd",
  RoleDelete: "roleDelete",
  RoleGrantPermission: "roleGrantPermission",
  RoleRevokePermission: "roleRevokePermission",
};

/** Handles a read-only Auth method, and returns the encoded response. */
type Read = (context: RpcContext, call: ServerStream, bytes: Buffer) => Buffer;

const READS: Readonly<Record<string, Read>> = {
  AuthStatus: status,
  UserGet: getUser,
  UserList: listUsers,
  RoleGet: getRole,
  RoleList: listRoles,
};

export function authMethods(context: RpcContext): [string, Method][] {
  const unary = (name: string, handle: (call: ServerStream, bytes: Buffer) => void) =>
    [`/etcdserverpb.Auth/${name}`, { kind: "unary", handle }] as [string, Method];
  return [
    unary("Authenticate", (call, bytes) =>
      attemptAsync(context, call, () => authenticate(context, call, bytes)),
    ),
    // The root role is checked again when the entry is applied. The early check keeps unauthorized
    // callers from queueing bcrypt work and from growing the log.
    ...Object.entries(CHANGES).map(([name, type]): [string, Method] => [
      `/etcdserverpb.Auth/${name}`,
      rootMethod(context, (bytes, caller) =>
        change(context, decodeAuthRequest(type, bytes), caller),
      ),
    ]),
    ...Object.entries(READS).map(([name, read]) =>
      unary(name, (call, bytes) =>
        afterReadIndex(context, call, () => call.respond(read(context, call, bytes))),
      ),
    ),
  ];
}

async function authenticate(context: RpcContext, call: ServerStream, bytes: Buffer): Promise<void> {
  const { name, password } = decodeMessage(AuthenticateRequestSchema, bytes);
  const token = await context.member.auth.login(name, password, () => call.isOver, call);
  call.respond(encodeMessage(AuthenticateResponseSchema, { header: coldHeader(context), token }));
}

async function change(context: RpcContext, request: AuthRequest, caller: Caller): Promise<Buffer> {
  const isNew = request.type === "userAdd" || request.type === "roleAdd";
  if (isNew && Buffer.byteLength(request.name) > NAME_BYTES_MAX) throw errors.InvalidAuthMgmt;
  await context.member.auth.change(await withHashedPassword(context, request), caller);
  return encodeMessage(AuthChangeResponseSchema, { header: coldHeader(context) });
}

/** A password never enters the log (AU-05, AU-09). */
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
  // Anyone may ask, but an invalid token is reported, as in etcd.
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
