/**
 * Decides how to propose a grant for a range that the role already has.
 *
 * When a grant is applied, it replaces only the role's first permission with the same key, and is
 * otherwise added beside the old one (changes.ts). That cannot change, because etcd applies the
 * same entries. Worse, etcd sorts permissions with an unstable sort, so its first may not be ours.
 */
import { type Permission, PermissionType, type Role } from "./types.ts";

/** "skip": the role has exactly this permission. "replace": revoke the range, and then grant it. */
export type GrantPlan = "grant" | "replace" | "skip";

export function planGrant({ permissions }: Role, wanted: Permission, hasEtcd: boolean): GrantPlan {
  const sameKey = permissions.filter(({ key }) => key === wanted.key);
  const sameRange = sameKey.filter(({ rangeEnd }) => rangeEnd === wanted.rangeEnd);
  const [old] = sameRange;
  if (old === undefined || sameKey.length === 1) return "grant";
  const isSingle = sameRange.length === 1;
  if (isSingle && old === sameKey[0] && !hasEtcd) return "grant";
  if (isSingle && old.type === wanted.type) return "skip";
  if (hasEtcd || old === sameKey[0]) return "replace";
  // If the grant takes nothing away, the old permission may stay. Revoking it would cancel watches.
  if (!sameRange.every(({ type }) => includes(wanted.type, type))) return "replace";
  return sameRange.at(-1)?.type === wanted.type ? "skip" : "grant";
}

/** The permissions of a role that allow more than a later grant of the same range. */
export function unloweredPermissions({ permissions }: Role): Permission[] {
  const idOf = ({ key, rangeEnd }: Permission): string => `${key.length} ${key}${rangeEnd}`;
  const lastTypes = new Map(permissions.map((one) => [idOf(one), one.type]));
  return permissions.filter((one) => !includes(lastTypes.get(idOf(one)) ?? one.type, one.type));
}

function includes(type: number, other: number): boolean {
  return type === other || type === PermissionType.READWRITE;
}
