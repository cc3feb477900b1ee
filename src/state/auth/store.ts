/**
 * Stores users, roles and the auth revision in etcd's tables `auth`, `authUsers` and `authRoles`.
 * Reads are served from a copy in memory. changes.ts has the rules for changing them.
 */
import { type Backend, scanAll } from "#backend";
import { bytesFromLatin1, type Key } from "#base";
import { AuthRoleRowSchema, AuthUserRowSchema, decodeMessage, encodeMessage } from "#wire";
import { type AuthMode, readAuthMode, writeAuthMode } from "./enforcement.ts";
import { KeyRanges } from "./key-ranges.ts";
import { type Access, PermissionType, type Role, ROOT, type User } from "./types.ts";

const REVISION_KEY = Buffer.from("authRevision");
/** The auth revision of a cluster whose users and roles were never changed. */
const FIRST_REVISION = 1;

/** The combined permissions of a user's roles. */
interface Rights {
  readonly isRoot: boolean;
  readonly read: KeyRanges;
  readonly write: KeyRanges;
}

export type AuthReader = Pick<
  AuthStore,
  | "isEnabled"
  | "isRoot"
  | "isUsed"
  | "may"
  | "mode"
  | "revision"
  | "role"
  | "roleNames"
  | "user"
  | "userNames"
>;

export class AuthStore {
  /** How many times a user or role was written or deleted since the store was opened. */
  writes = 0;
  readonly #backend: Backend;
  readonly #users = new Map<string, User>();
  readonly #roles = new Map<string, Role>();
  /** Caches each user's combined permissions. Filled on first use, and cleared at each change. */
  readonly #rights = new Map<string, Rights>();
  #mode: AuthMode;
  #revision: number;

  constructor(backend: Backend) {
    this.#backend = backend;
    this.#mode = readAuthMode(backend);
    const revision = backend.get("auth", REVISION_KEY);
    this.#revision = revision?.length === 8 ? Number(revision.readBigUInt64BE(0)) : FIRST_REVISION;
    for (const { value: row } of scanAll(backend, "authUsers")) {
      const { name, password, roles, options } = decodeMessage(AuthUserRowSchema, row);
      this.#users.set(name, { name, passwordHash: password, roles, options });
    }
    for (const { value: row } of scanAll(backend, "authRoles")) {
      const { name, keyPermission } = decodeMessage(AuthRoleRowSchema, row);
      const permissions = keyPermission.map(({ permType, key, rangeEnd }) => ({
        type: permType,
        key: key.toString("latin1"),
        rangeEnd: rangeEnd.toString("latin1"),
      }));
      this.#roles.set(name, { name, permissions });
    }
  }

  get mode(): AuthMode {
    return this.#mode;
  }

  get isEnabled(): boolean {
    return this.#mode === "on";
  }

  /**
   * The auth revision. It grows by one with each change of a user or role, and when authentication
   * is disabled.
   */
  get revision(): number {
    return this.#revision;
  }

  /**
   * Whether the cluster has applied an auth change, which proves that all members supported auth.
   */
  get isUsed(): boolean {
    return this.#revision > FIRST_REVISION && this.#mode !== "suspended";
  }

  user(name: string): User | undefined {
    return this.#users.get(name);
  }

  role(name: string): Role | undefined {
    return this.#roles.get(name);
  }

  userNames(): string[] {
    return sortedNames(this.#users.keys());
  }

  /** The users who have the role, sorted by name. */
  usersWith(role: string): User[] {
    const users = this.#users.values().filter(({ roles }) => roles.includes(role));
    return sortedNames(users.map(({ name }) => name)).map((name) => this.#users.get(name) as User);
  }

  roleNames(): string[] {
    return sortedNames(this.#roles.keys());
  }

  isRoot(username: string): boolean {
    return this.#rightsOf(username)?.isRoot === true;
  }

  /** Whether the user exists and its roles cover the whole range (AR-04, AR-05). */
  may(username: string, access: Access, key: Key, rangeEnd: Key): boolean {
    const rights = this.#rightsOf(username);
    if (rights === undefined) return false;
    return (
      rights.isRoot || (access === "read" ? rights.read : rights.write).contains(key, rangeEnd)
    );
  }

  #rightsOf(username: string): Rights | undefined {
    const known = this.#rights.get(username);
    if (known !== undefined) return known;
    const user = this.#users.get(username);
    if (user === undefined) return undefined;
    const all = user.roles.flatMap((name) => this.#roles.get(name)?.permissions ?? []);
    const rangesOf = (wanted: number): KeyRanges =>
      new KeyRanges(all.filter(({ type }) => type === wanted || type === PermissionType.READWRITE));
    const rights = {
      isRoot: user.roles.includes(ROOT),
      read: rangesOf(PermissionType.READ),
      write: rangesOf(PermissionType.WRITE),
    };
    this.#rights.set(username, rights);
    return rights;
  }

  /** The methods below are called only during apply, which ends each change with `bumpRevision`. */

  setMode(mode: "off" | "on"): void {
    writeAuthMode(this.#backend, mode);
    this.#mode = mode;
  }

  putUser(user: User): void {
    const { name, passwordHash: password, roles, options } = user;
    const row = encodeMessage(AuthUserRowSchema, { name, password, roles: [...roles], options });
    this.#backend.put("authUsers", Buffer.from(name), row);
    this.#users.set(name, user);
    this.writes += 1;
  }

  deleteUser(name: string): void {
    this.#backend.delete("authUsers", Buffer.from(name));
    this.#users.delete(name);
    this.writes += 1;
  }

  putRole(role: Role): void {
    const { name } = role;
    const row = encodeMessage(AuthRoleRowSchema, { name, keyPermission: wirePermissions(role) });
    this.#backend.put("authRoles", Buffer.from(name), row);
    this.#roles.set(name, role);
    this.writes += 1;
  }

  deleteRole(name: string): void {
    this.#backend.delete("authRoles", Buffer.from(name));
    this.#roles.delete(name);
    this.writes += 1;
  }

  bumpRevision(): void {
    this.#revision += 1;
    const row = Buffer.alloc(8);
    row.writeBigUInt64BE(BigInt(this.#revision));
    this.#backend.put("auth", REVISION_KEY, row);
    this.#rights.clear();
  }
}

/** A role's permissions as `authpb.Permission` messages. */
export function wirePermissions({
  permissions,
}: Pick<Role, "permissions">): { permType: number; key: Buffer; rangeEnd: Buffer }[] {
  return permissions.map(({ type, key, rangeEnd }) => ({
    permType: type,
    key: bytesFromLatin1(key),
    rangeEnd: bytesFromLatin1(rangeEnd),
  }));
}

/** Sorts by UTF-8 bytes, as Go sorts strings. */
export function sortedNames(names: Iterable<string>): string[] {
  return [...names]
    .map((name) => Buffer.from(name))
    .sort((a, b) => a.compare(b))
    .map(String);
}
