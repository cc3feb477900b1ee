/** Codecs for the auth requests of InternalRaftRequest, and for stored users and roles. */
import * as schemas from "./cold-schemas.ts";
import { decodeMessage, encodeMessage } from "./cold.ts";
import type { EntryCodec } from "./entry-codec.ts";
import { message, type MessageShape, type Schema } from "./schema.ts";

export const AuthUserRowSchema = message("authpb.User", {
  name: [1, "string"],
  password: [2, "bytes"],
  roles: [3, "string", "list"],
  options: [4, schemas.UserAddOptionsSchema],
});

export const AuthRoleRowSchema = message("authpb.Role", {
  name: [1, "string"],
  keyPermission: [2, schemas.PermissionSchema, "list"],
});

const InternalAuthenticateSchema = message("etcdserverpb.InternalAuthenticateRequest", {
  name: [1, "string"],
  simpleToken: [3, "string"],
});

const InternalRevokeSchema = message("etcdserverpb.AuthRoleRevokePermissionRequest", {
  ...schemas.AuthRoleRevokePermissionRequestSchema.fields,
  /** A grant of the same range follows, which allows reading. etcd skips this field. */
  keepsWatches: [2000, "bool"],
});

/** Each request's field number in InternalRaftRequest, and its schema. */
const REQUESTS = {
  enable: [1000, schemas.AuthEnableRequestSchema],
  disable: [1011, schemas.AuthDisableRequestSchema],
  authenticate: [1012, InternalAuthenticateSchema],
  status: [1013, schemas.AuthStatusRequestSchema],
  userAdd: [1100, schemas.AuthUserAddRequestSchema],
  userDelete: [1101, schemas.AuthUserDeleteRequestSchema],
  userGet: [1102, schemas.AuthUserGetRequestSchema],
  userChangePassword: [1103, schemas.AuthUserChangePasswordRequestSchema],
  userGrantRole: [1104, schemas.AuthUserGrantRoleRequestSchema],
  userRevokeRole: [1105, schemas.AuthUserRevokeRoleRequestSchema],
  userList: [1106, schemas.AuthUserListRequestSchema],
  roleList: [1107, schemas.AuthRoleListRequestSchema],
  roleAdd: [1200, schemas.AuthRoleAddRequestSchema],
  roleDelete: [1201, schemas.AuthRoleDeleteRequestSchema],
  roleGet: [1202, schemas.AuthRoleGetRequestSchema],
  roleGrantPermission: [1203, schemas.AuthRoleGrantPermissionRequestSchema],
  roleRevokePermission: [1204, InternalRevokeSchema],
} as const;

export type AuthRequestType = keyof typeof REQUESTS;

/** `AuthRequest<"userAdd">` is one request; `AuthRequest` is the union of all. */
export type AuthRequest<T extends AuthRequestType = AuthRequestType> = {
  [K in T]: { type: K } & MessageShape<(typeof REQUESTS)[K][1]["fields"]>;
}[T];

const TYPE_OF_FIELD: ReadonlyMap<number, AuthRequestType> = new Map(
  Object.entries(REQUESTS).map(([type, [field]]) => [field, type as AuthRequestType]),
);

export type AuthOperation = { kind: "auth"; auth: AuthRequest };

export const AUTH_CODEC: EntryCodec<AuthOperation> = {
  fields: [...TYPE_OF_FIELD.keys()],
  fieldOf: ({ auth }) => REQUESTS[auth.type][0],
  write: (writer, { auth }) => writer.raw(encodeAuthRequest(auth)),
  read: ({ buffer, pos, end }, field) => ({
    kind: "auth",
    auth: decodeAuthRequest(TYPE_OF_FIELD.get(field) as AuthRequestType, buffer.subarray(pos, end)),
  }),
};

export function encodeAuthRequest(request: AuthRequest): Buffer {
  const schema: Schema = REQUESTS[request.type][1];
  return encodeMessage(schema, request as object);
}

/** Decodes an auth request. Byte fields are views into `bytes`. Throws MalformedError. */
export function decodeAuthRequest<T extends AuthRequestType>(
  type: T,
  bytes: Buffer,
): AuthRequest<T> {
  const schema: Schema = REQUESTS[type][1];
  return { ...decodeMessage(schema, bytes), type } as AuthRequest<T>;
}
