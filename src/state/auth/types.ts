/** Users, roles and the identity of a request. */
import type { PeerInfo } from "#io";
import type { KeyRange } from "./key-ranges.ts";

/** The name of both the user and the role that may do everything. */
export const ROOT = "root";

export const PermissionType = { READ: 0, WRITE: 1, READWRITE: 2 } as const;

export type Access = "read" | "write";

export interface Permission extends KeyRange {
  /** A `PermissionType`. Other numbers are stored, and grant nothing. */
  readonly type: number;
}

export interface User {
  readonly name: string;
  /** A bcrypt hash; empty for a user without a password. */
  readonly passwordHash: Buffer;
  /** The names of the user's roles, sorted by their UTF-8 bytes. */
  readonly roles: readonly string[];
  /** Missing in rows that etcd wrote before 3.4. */
  readonly options: { readonly noPassword: boolean } | undefined;
}

export interface Role {
  readonly name: string;
  /** Sorted by key. */
  readonly permissions: readonly Permission[];
}

/** Who sent a request. It is written into the log entry, so that every member decides alike. */
export interface Caller {
  readonly username: string;
  /** The revision of the auth store when the caller was authenticated; 0 when it was not. */
  readonly authRevision: number;
  /** The caller's connection, while the audit log is on. It is not written into the entry. */
  readonly peer?: PeerInfo;
}

export const ANONYMOUS: Caller = { username: "", authRevision: 0 };
