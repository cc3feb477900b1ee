/**
 * The specification of permissions: who may make which call. It is written from
 * docs/reference/permissions.md and docs/operating/access.md, and shares no code with the server.
 */

/** An empty `end` means the key alone, and "\0" means every key from `key` on. */
export interface Keys {
  readonly key: string;
  readonly end: string;
}

export type Mode = "read" | "write" | "readwrite";
type Grant = Keys & { readonly mode: Mode };

export interface Rights {
  isEnabled: boolean;
  /** How often authentication has been disabled. */
  disables: number;
  users: Record<string, { password: string; roles: string[] }>;
  roles: Record<string, Grant[]>;
}

export const NO_RIGHTS: Rights = { isEnabled: false, disables: 0, users: {}, roles: {} };

export type Change =
  | { readonly kind: "enable" | "disable" }
  | { readonly kind: "addUser" | "setPassword"; readonly user: string; readonly password: string }
  | { readonly kind: "deleteUser"; readonly user: string }
  | { readonly kind: "addRole" | "deleteRole"; readonly role: string }
  | { readonly kind: "grantRole" | "revokeRole"; readonly user: string; readonly role: string }
  | { readonly kind: "grant"; readonly role: string; readonly keys: Keys; readonly mode: Mode }
  | { readonly kind: "revoke"; readonly role: string; readonly keys: Keys };

export type Credential =
  | { readonly kind: "none" }
  | { readonly kind: "certificate"; readonly user: string; readonly isRevoked: boolean }
  /** `password` was used to log in, when authentication had been disabled `disables` times. */
  | {
      readonly kind: "token";
      readonly user: string;
      readonly password: string;
      readonly disables: number;
    };

export type Need = "user" | "root" | (Keys & { readonly mode: "read" | "write" });

/** The rights after a change that has succeeded. Making the last change again changes nothing. */
export function changed(before: Rights, change: Change): Rights {
  const rights = structuredClone(before);
  const { users, roles } = rights;
  const user = "user" in change ? users[change.user] : undefined;
  switch (change.kind) {
    case "enable":
    case "disable":
      if (rights.isEnabled && change.kind === "disable") rights.disables += 1;
      rights.isEnabled = change.kind === "enable";
      break;
    case "addUser":
    case "setPassword":
      users[change.user] = { password: change.password, roles: user?.roles ?? [] };
      break;
    case "deleteUser":
      delete users[change.user];
      break;
    case "addRole":
      roles[change.role] ??= [];
      break;
    case "deleteRole":
      delete roles[change.role];
      for (const one of Object.values(users)) one.roles = without(one.roles, change.role);
      break;
    case "grantRole":
      if (user?.roles.includes(change.role) === false) user.roles.push(change.role);
      break;
    case "revokeRole":
      if (user !== undefined) user.roles = without(user.roles, change.role);
      break;
    case "grant":
    case "revoke": {
      // A role has at most one permission for a range, so a grant replaces the old one.
      const { key, end } = change.keys;
      const grants = (roles[change.role] ?? []).filter((one) => one.key !== key || one.end !== end);
      if (change.kind === "grant") grants.push({ key, end, mode: change.mode });
      roles[change.role] = grants.sort((a, b) => ([a.key, a.end] < [b.key, b.end] ? -1 : 1));
    }
  }
  return rights;
}

function without(names: readonly string[], name: string): string[] {
  return names.filter((other) => other !== name);
}

export function permits(rights: Rights, credential: Credential, needs: readonly Need[]): boolean {
  if (credential.kind === "certificate" && credential.isRevoked) return false;
  if (!rights.isEnabled) return true;
  if (credential.kind === "none") return false;
  const user = rights.users[credential.user];
  // A token ends with its user or password, and when authentication is disabled.
  if (credential.kind === "token") {
    if (user?.password !== credential.password) return false;
    if (rights.disables > credential.disables) return false;
  }
  const roles = user?.roles ?? [];
  if (roles.includes("root")) return true;
  const grants = roles.flatMap((role) => rights.roles[role] ?? []);
  return needs.every((need) => {
    if (typeof need === "string") return need === "user";
    const fitting = grants.filter(({ mode }) => mode.includes(need.mode));
    return covers(fitting, need);
  });
}

/** Several grants together can cover a range. A range without keys needs its first key. */
function covers(grants: readonly Keys[], wanted: Keys): boolean {
  const holding = grants.find((one) => one.key <= wanted.key && wanted.key < limitOf(one));
  if (holding === undefined) return false;
  const [reached, limit] = [limitOf(holding), limitOf(wanted)];
  return reached >= limit || covers(grants, { key: reached, end: limit });
}

/** The first key after the range. Keys are bytes, so U+0100 is after all of them. */
function limitOf({ key, end }: Keys): string {
  if (end === "") return `${key}\0`;
  return end === "\0" ? "\u0100" : end;
}
