/**
 * Authenticates and authorizes callers. Writes also carry the caller into the log, and are
 * authorized again when they are applied. Denials are thrown as EtcdErrors.
 */
import { ANONYMOUS, type Caller } from "#auth";
import type { Key } from "#base";
import { EtcdError, errors } from "#errors";
import type { ServerCall } from "#grpc";
import { identityOfPeer } from "#io";
import type { MemberAuth } from "#member";
import type { RangeRequest, RequestOp, TxnRequest } from "#wire";
import { originOf } from "./failover/protocol.ts";
import { uninvertedEnd, uninvertRanges } from "./inverted-ranges.ts";
import type { Policy } from "./policy.ts";

type Range = Pick<RangeRequest, "key" | "rangeEnd">;

const BEARER = "Bearer ";

export class AccessControl {
  readonly #auth: MemberAuth;
  readonly #trustsCertificates: boolean;

  /**
   * If `trustsCertificates` is true, the common name of a verified client certificate is accepted
   * as a user name (AR-07).
   */
  constructor(auth: MemberAuth, trustsCertificates: boolean) {
    this.#auth = auth;
    this.#trustsCertificates = trustsCertificates;
  }

  /**
   * A promise to await before `callerOf` can resolve the call's token; undefined if not needed. If
   * the call is forwarded, it does not wait for log entries, which this member may never get.
   */
  prepare(call: ServerCall, isForwarded = false): Promise<void> | undefined {
    const token = tokenOf(call);
    return token === undefined ? undefined : this.#auth.prepare(token, call, !isForwarded);
  }

  /**
   * Returns the authenticated caller, or `ANONYMOUS` if the call has no credentials or
   * authentication is off.
   */
  callerOf(call: ServerCall): Caller {
    if (!this.#auth.store.isEnabled) return ANONYMOUS;
    const token = tokenOf(call);
    if (token !== undefined) {
      const caller = this.#auth.callerOf(token, call.peer.address);
      if (caller instanceof EtcdError) throw caller;
      return caller;
    }
    return this.#certifiedCallerOf(call);
  }

  /**
   * Returns the caller to record in a change's log entry. Unlike `callerOf`, it uses a
   * certificate's user even while authentication is off, because authentication may be on by the
   * time the entry is applied. A token takes precedence, so a call that has one stays anonymous.
   */
  writerOf(call: ServerCall): Caller {
    const { store } = this.#auth;
    if (store.isEnabled || tokenOf(call) !== undefined) return this.callerOf(call);
    const caller = this.#certifiedCallerOf(call);
    return store.user(caller.username) === undefined ? ANONYMOUS : caller;
  }

  #certifiedCallerOf(call: ServerCall): Caller {
    const isTrusted = originOf(call)?.trustsCertificate ?? this.#trustsCertificates;
    const username = isTrusted ? call.peer.certificateCommonName : undefined;
    // Ignore the certificate of a JSON gateway call: it would identify the gateway, not the client.
    if (username === undefined || call.metadata("grpcgateway-accept") !== undefined) {
      return ANONYMOUS;
    }
    return { username, authRevision: this.#auth.store.revision };
  }

  /**
   * Returns the client's name for fair scheduling and statistics: the user of a valid token, else
   * `call.identity`, else `identityOfPeer`. The name grants no access. Never throws or logs.
   */
  identityOf(call: Pick<ServerCall, "metadata" | "peer" | "identity">): string {
    return this.#tokenUserOf(call) ?? (call.identity || identityOfPeer(call.peer));
  }

  /** The user that `callerOf` would return, for the audit log. Never throws or logs. */
  userOf(call: ServerCall): string | undefined {
    return tokenOf(call) === undefined
      ? this.callerOf(call).username || undefined
      : this.#tokenUserOf(call);
  }

  #tokenUserOf(call: Pick<ServerCall, "metadata">): string | undefined {
    const token = this.#auth.store.isEnabled ? tokenOf(call) : undefined;
    return token === undefined ? undefined : this.#auth.userOf(token);
  }

  /**
   * The name that request rate quotas apply to: the user or, while authentication is off, the
   * common name of the client's certificate.
   */
  rateLimitedUserOf(call: ServerCall): string {
    if (this.#auth.store.isEnabled) return this.callerOf(call).username;
    return call.peer.certificateCommonName ?? "";
  }

  /** Checks that the caller is a user, or root, if the method requires that (CL-09, MA-10). */
  admit(call: ServerCall, caller: Policy["caller"], request: Buffer): void {
    if (!this.#auth.store.isEnabled) return;
    const requirement = typeof caller === "string" ? caller : caller(request);
    if (requirement === "user") this.requireUser(call);
    else if (requirement === "root") this.requireRoot(call);
  }

  requireRoot(call: ServerCall): void {
    deny(this.#auth.authorizer.checkRoot(this.callerOf(call)));
  }

  /** Whether the call has no credentials although authentication is on. */
  isAnonymous(call: ServerCall): boolean {
    return this.#auth.store.isEnabled && this.callerOf(call) === ANONYMOUS;
  }

  requireUser(call: ServerCall): Caller {
    const caller = this.callerOf(call);
    if (caller === ANONYMOUS && this.#auth.store.isEnabled) throw errors.UserEmpty;
    return caller;
  }

  /** Checks read permission for a range. Call it just before reading, after any ReadIndex round. */
  requireRange(call: ServerCall, range: Range): Caller {
    const caller = this.callerOf(call);
    const { authorizer } = this.#auth;
    this.#deny(
      call,
      caller,
      authorizer.checkRange(caller, "read", range.key, uninvertedEnd(range)),
    );
    return caller;
  }

  /** Checks the permissions of a read-only transaction. */
  requireTxn(call: ServerCall, txn: TxnRequest): void {
    const caller = this.callerOf(call);
    const op = { kind: "txn", txn } as const;
    uninvertRanges(op);
    const { authorizer, store } = this.#auth;
    // An outdated token is refused even if the transaction has no keys.
    const isOld = caller.authRevision > 0 && caller.authRevision < store.revision;
    this.#deny(call, caller, isOld ? errors.AuthOldRevision : authorizer.checkKeys(caller, op));
  }

  /**
   * Checks permission for a write's keys, and returns the caller. Permission for the keys attached
   * to the write's leases is checked later, when the entry is applied.
   */
  requireWrite(call: ServerCall, write: RequestOp): Caller {
    const caller = this.callerOf(call);
    this.#deny(call, caller, this.#auth.authorizer.checkKeys(caller, write));
    return caller;
  }

  /** Checks that the caller may read each of a lease's attached keys (LE-05). */
  requireKeys(call: ServerCall, keys: readonly Key[]): void {
    const { authorizer } = this.#auth;
    const caller = this.requireUser(call);
    if (authorizer.checkRoot(caller) === undefined) return;
    for (const key of keys)
      this.#deny(call, caller, authorizer.checkRange(caller, "read", key, ""));
  }

  /** Checks that the caller may read, or write, every key of these leases (LE-06, LE-12). */
  requireLeases(call: ServerCall, access: "read" | "write", ids: readonly bigint[]): void {
    const caller = this.requireUser(call);
    const { authorizer } = this.#auth;
    for (const id of ids) this.#deny(call, caller, authorizer.checkLease(caller, access, id));
  }

  #deny(call: ServerCall, caller: Caller, denial: EtcdError | undefined): void {
    if (denial === errors.AuthOldRevision) this.#auth.logOutdated(caller, call.peer.address);
    deny(denial);
  }
}

/** Returns the call's auth token, from either metadata field that clients and the gateway use. */
export function tokenOf(call: Pick<ServerCall, "metadata">): string | undefined {
  const token = call.metadata("token") ?? call.metadata("authorization");
  return token?.startsWith(BEARER) === true ? token.slice(BEARER.length) : token;
}

/** Whether the token is a JWT. A JWT has three dot-separated parts; a simple token has two. */
export function isSigned(token = ""): boolean {
  return token.split(".", 3).length === 3;
}

export function deny(denial: EtcdError | undefined): void {
  if (denial !== undefined) throw denial;
}
