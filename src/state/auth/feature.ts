/**
 * Defines how users, roles and the authentication setting are changed by log entries, audited,
 * restored and exported.
 */
import { latin1FromBytes } from "#base";
import { clip, type AuditLineFields, rangeFields, type StoredFeature } from "#feature";
import type { AuthRequest, OperationOf } from "#wire";
import { applyAuthRequest, needsRoot } from "./changes.ts";
import { readAuthMode, writeAuthMode } from "./enforcement.ts";
import type { AuthStore } from "./store.ts";
import { PermissionType } from "./types.ts";

/** `index` is the entry's log index, which becomes part of a "simple" auth token. */
export type AuthResult = { readonly kind: "auth"; readonly index: number };

export const AUTH_FEATURE: StoredFeature<AuthStore, OperationOf<"auth">, AuthResult> = {
  entries: {
    kinds: ["auth"],
    apply(store, { auth }, { index, caller, authorizer }) {
      const denial = needsRoot(auth) ? authorizer.checkRoot(caller) : undefined;
      return denial ?? applyAuthRequest(store, auth) ?? { kind: "auth", index };
    },
    cost: () => 0,
    audit({ auth }) {
      const name = auth.type.replace(/^./, (first) => first.toUpperCase());
      const isSetting = auth.type === "enable" || auth.type === "disable";
      const fields = authFields(auth);
      return fields && { operation: isSetting ? `Auth${name}` : name, ...fields };
    },
    isKnownTo: () => true,
  },
  holdsData: (store) => store.userNames().length > 0 || store.roleNames().length > 0,
  isRestored: (table) => table === "auth" || table === "authRoles" || table === "authUsers",
  afterRestore(backend, { acceptsOpenAccess }) {
    const mode = readAuthMode(backend);
    if (mode !== "off" && acceptsOpenAccess) writeAuthMode(backend, "off");
    else if (mode === "on") writeAuthMode(backend, "on");
  },
  beforeExport(backend) {
    if (readAuthMode(backend) !== "suspended") return undefined;
    return { warning: "authentication was suspended by a restore, and etcd will enforce it" };
  },
  afterEtcd(backend, source) {
    // The store comes from etcd, which enforces authentication whenever it is enabled. Keep
    // enforcing it, even if Holdfast had suspended it before the store was exported to etcd.
    if (source === "import" && readAuthMode(backend) !== "off") writeAuthMode(backend, "on");
  },
  downgrade: { isInUse: (store) => store.isUsed, fence: "permanent" },
};

const PERMISSIONS = Object.keys(PermissionType);

/** Returns the audit log fields of a request. Undefined if it changes no user, role or setting. */
export function authFields(
  request: AuthRequest,
  keyBytesMax?: number,
): AuditLineFields | undefined {
  const range = (it: { key: Uint8Array; rangeEnd: Uint8Array }): AuditLineFields =>
    rangeFields(latin1FromBytes(it.key), latin1FromBytes(it.rangeEnd), keyBytesMax);
  switch (request.type) {
    case "enable":
    case "disable":
      return {};
    case "userAdd":
    case "userDelete":
    case "userChangePassword":
      return { targetUser: clip(request.name) };
    case "userGrantRole":
      return { targetUser: clip(request.user), role: clip(request.role) };
    case "userRevokeRole":
      return { targetUser: clip(request.name), role: clip(request.role) };
    case "roleAdd":
      return { role: clip(request.name) };
    case "roleDelete":
      return { role: clip(request.role) };
    case "roleGrantPermission": {
      const { name, perm } = request;
      const permission = perm && { type: PERMISSIONS[perm.permType], ...range(perm) };
      return { role: clip(name), permission };
    }
    case "roleRevokePermission":
      return { role: clip(request.role), permission: range(request) };
    default:
      return undefined;
  }
}
