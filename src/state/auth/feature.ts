import { latin1FromBytes } from "#base";
import { clip, type Fields, rangeFields } from "#feature";
import type { AuthRequest } from "#wire";
import { PermissionType } from "./types.ts";

const PERMISSIONS = Object.keys(PermissionType);

/** Undefined for a request that changes no user, role or setting. */
export function authFields(request: AuthRequest, keyBytesMax?: number): Fields | undefined {
  const range = (it: { key: Uint8Array; rangeEnd: Uint8Array }): Fields =>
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
