/** Reads users and roles. The cluster allows that to root, or to all while auth is off. */
import { AUTH, type Permission } from "#auth-methods";
import { type Client, isRefusal } from "#client";
import { endOf } from "#key-view";
import type { AccessView, IdentityView, PermissionView } from "./api.ts";
import { isDenied, type RequestFields, RequestRefused } from "./request.ts";

const PAGE_NAMES = 100;
const ACCESS = ["read", "write", "read and write"];
const NO_END = Buffer.of(0);

export async function readAccess(client: Client, fields: RequestFields): Promise<AccessView> {
  const start = fields.count("page") * PAGE_NAMES;
  const { names: users } = await client.unary(AUTH.userList, undefined).catch((error: unknown) => {
    if (!isDenied(error)) throw error;
    throw new RequestRefused("denied", "This view lists all users, so it needs the role root.");
  });
  const { names: roles } = await client.unary(AUTH.roleList, undefined);
  const { enabled } = await client.unary(AUTH.status, undefined);
  const describe = async <Row>(names: readonly string[], read: (name: string) => Promise<Row>) => {
    const rows = names.slice(start, start + PAGE_NAMES).map((name) => read(name).catch(ifDeleted));
    return (await Promise.all(rows)).filter((row) => row !== undefined);
  };
  return {
    isEnabled: enabled,
    hasMore: Math.max(users.length, roles.length) > start + PAGE_NAMES,
    users: await describe(users, async (name) => ({
      name,
      roles: (await client.unary(AUTH.userGet, { name })).names,
    })),
    roles: await describe(roles, async (name) => ({
      name,
      permissions: (await client.unary(AUTH.roleGet, { name })).permissions.map(permissionOf),
    })),
  };
}

/** What the console's user may do. Any user may read its own roles, if its name is known. */
export async function readIdentity(
  client: Client,
  name: string | undefined,
): Promise<IdentityView> {
  try {
    await client.unary(AUTH.userList, undefined);
    return { isRoot: true, readable: [] };
  } catch (error) {
    if (!isDenied(error)) throw error;
  }
  const roles = name === undefined ? [] : (await client.unary(AUTH.userGet, { name })).names;
  const read = roles.map((role) => client.unary(AUTH.roleGet, { name: role }).catch(ifDeleted));
  const all = (await Promise.all(read)).flatMap((role) => role?.permissions ?? []);
  const readable = all.map(permissionOf).filter(({ access }) => access !== "write");
  return { isRoot: false, readable };
}

/** Leaves out a user or role that was deleted after it was listed. */
function ifDeleted(error: unknown): undefined {
  if (isRefusal(error, "UserNotFound") || isRefusal(error, "RoleNotFound")) return undefined;
  throw error;
}

function permissionOf({ type, key, rangeEnd }: Permission): PermissionView {
  return {
    access: ACCESS[type] ?? `unknown type ${type}`,
    span: spanOf(key, rangeEnd),
    key: key.toString("latin1"),
    rangeEnd: rangeEnd.toString("latin1"),
  };
}

function spanOf(key: Buffer, rangeEnd: Buffer): PermissionView["span"] {
  if (rangeEnd.length === 0) return "key";
  if (rangeEnd.equals(NO_END)) return key.length === 0 || key.equals(NO_END) ? "all" : "from";
  return rangeEnd.equals(endOf(key)) ? "prefix" : "range";
}
