/**
 * The part of authentication that is not replicated state: passwords are checked and tokens are
 * issued and resolved here. Users, roles and permissions are in auth/, inside the state machine.
 */
import type { ApplyResponse, Machine } from "#apply";
import {
  ANONYMOUS,
  type Authorizer,
  type AuthReader,
  type Caller,
  PermissionType,
  planGrant,
  unloweredPermissions,
} from "#auth";
import { type EtcdError, errors } from "#errors";
import type { Clock, Digests, Entropy, Logger, TokenRejection } from "#io";
import type { Presence, Requester } from "#scheduler";
import type { AuthRequest } from "#wire";
import type { AuthSettings } from "../../core/common/settings.ts";
import type { Proposer } from "../../core/replication/proposer.ts";
import type { ReadBarrier } from "../../core/replication/read-barrier.ts";
import type { MemberNegotiation } from "../../core/common/types.ts";
import { promised } from "../../core/common/waiter.ts";
import { Passwords } from "./passwords.ts";
import { RejectionLog } from "./rejection-log.ts";
import { SignedTokens } from "./signed-tokens.ts";
import { newTokenPrefix, simpleTokenOf, SimpleTokens, tokenIndexOf } from "./simple-tokens.ts";
import { type LocalRows, readValidFrom, writeValidFrom } from "./valid-from.ts";

const SWEEP_INTERVAL_MS = 30_000;
/** How long watches outlast the revoke of a lowered permission if its grant does not follow. */
const REGRANT_MS_MAX = 5_000;

/** What one member tells another about a simple token that it accepts. */
export interface TokenOwner {
  readonly username: string;
  /** The user's password hash. A new password revokes the token. */
  readonly passwordHash: string;
  /** The sender's auth revision, at which the token is valid. */
  readonly authRevision?: number | undefined;
}

/** Authentication. Promises reject with an EtcdError. */
export interface MemberAuth {
  /** Users and roles as applied on this member. */
  readonly store: AuthReader;
  readonly authorizer: Authorizer;
  /**
   * The caller that a token identifies. For an invalid token, logs the cause and returns the
   * error. Call `prepare` first.
   */
  callerOf(token: string, remoteAddress: string): Caller | EtcdError;
  /** The user of a valid token. Unlike `callerOf`, it neither logs nor restarts the token's TTL. */
  userOf(token: string): string | undefined;
  /** The owner of a valid simple token. Restarts the token's TTL. */
  ownerOf(token: string): TokenOwner | undefined;
  /**
   * Accepts a simple token that is valid on another member, unless this member knows that it has
   * been revoked, or cannot rule that out.
   */
  adopt(token: string, owner: TokenOwner): void;
  /** Logs that a request was refused because its token was issued at another auth revision. */
  logOutdated(caller: Caller, remoteAddress: string): void;
  /**
   * Does the asynchronous work that `callerOf` depends on. It verifies a new JWT's signature, or
   * catches up with the member that issued the token, unless `mayCatchUp` is false. Returns
   * undefined if there is nothing to wait for.
   */
  prepare(token: string, requester?: Requester, mayCatchUp?: boolean): Promise<void> | undefined;
  /**
   * Checks the password and resolves to a new token. A queued password check is skipped if
   * `isAbandoned` returns true.
   */
  login(
    name: string,
    password: string,
    isAbandoned: () => boolean,
    requester?: Requester,
  ): Promise<string>;
  /** Like `login`, but against the local state, and without a token or a log entry. */
  checkPassword(
    name: string,
    password: string,
    isAbandoned: () => boolean,
    requester?: Requester,
  ): Promise<Caller>;
  hashPassword(password: string): Promise<Buffer>;
  /** Replicates a change to users, roles or auth settings. Fails if a member lacks auth support. */
  change(request: AuthRequest, caller: Caller, call?: Presence): Promise<void>;
  /** Calls `listener` when a permission may have been lost. Returns a function to unsubscribe. */
  onChange(listener: () => void): () => void;
}

export interface AuthServiceOptions {
  readonly id: bigint;
  readonly auth: AuthSettings;
  readonly lifecycle: { readonly isHalted: boolean };
  readonly state: {
    readonly current: {
      readonly machine: Pick<Machine, "appliedIndex" | "auth" | "authorizer">;
      readonly backend: LocalRows;
    };
  };
  readonly driver: { readonly nowMs: number };
  readonly proposer: Pick<Proposer, "propose">;
  readonly barrier: Pick<ReadBarrier, "readIndex">;
  readonly negotiation: Pick<MemberNegotiation, "hasEtcd">;
  readonly clock: Clock;
  readonly digests: Digests;
  readonly entropy: Entropy;
  readonly logger: Logger;
}

export class AuthService implements MemberAuth {
  readonly #options: AuthServiceOptions;
  readonly #passwords: Passwords;
  readonly #simple: SimpleTokens;
  readonly #signed: SignedTokens | undefined;
  /** Separate rate-limited logs, so that a flood of bad tokens cannot hide password guessing. */
  readonly #tokenLog: RejectionLog;
  readonly #passwordLog: RejectionLog;
  readonly #listeners = new Set<() => void>();
  #sweepAtMs = 0;
  #notifyAtMs = Number.POSITIVE_INFINITY;
  /**
   * Disabling authentication revokes all tokens, but the store does not record when that happened.
   * This member has applied every change since this auth revision itself, and none was a disable.
   * A token that is only known to have been valid at an earlier revision is refused.
   */
  #validFromRevision: number;

  constructor(options: AuthServiceOptions) {
    this.#options = options;
    const { auth, clock, digests, entropy } = options;
    this.#passwords = new Passwords(auth.hasher, digests, entropy);
    this.#simple = new SimpleTokens(auth.simpleTokenTtlMs);
    this.#validFromRevision = readValidFrom(options.state.current.backend, this.store.revision);
    this.#signed =
      auth.signer && new SignedTokens(auth.signer, clock, digests, () => this.#validFromRevision);
    this.#tokenLog = new RejectionLog(options.logger, clock);
    this.#passwordLog = new RejectionLog(options.logger, clock);
    this.#warnIfSuspended();
    this.#warnOfUnloweredPermissions();
  }

  get store(): AuthReader {
    return this.#options.state.current.machine.auth;
  }

  get authorizer(): Authorizer {
    return this.#options.state.current.machine.authorizer;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /* Tokens */

  callerOf(token: string, remoteAddress: string): Caller | EtcdError {
    const found = this.#signed?.callerOf(token, this.store) ?? this.#simpleCallerOf(token);
    if ("outdated" in found) {
      this.logOutdated(found.outdated, remoteAddress);
      return errors.AuthOldRevision;
    }
    if (!("cause" in found)) return found;
    this.#tokenLog.warn("invalid auth token", { ...found, "remote-addr": remoteAddress });
    return errors.InvalidAuthToken;
  }

  userOf(token: string): string | undefined {
    const found = this.#signed?.callerOf(token, this.store);
    if (found === undefined) return this.#simple.userOf(token, this.#options.driver.nowMs);
    if ("outdated" in found) return found.outdated.username;
    return "cause" in found ? undefined : found.username;
  }

  ownerOf(token: string): TokenOwner | undefined {
    const user = this.store.user(this.#simple.use(token, this.#options.driver.nowMs) ?? "");
    if (user === undefined) return undefined;
    const passwordHash = user.passwordHash.toString("latin1");
    return { username: user.name, passwordHash, authRevision: this.store.revision };
  }

  adopt(token: string, { username, passwordHash, authRevision = 0 }: TokenOwner): void {
    const { nowMs } = this.#options.driver;
    if (!this.store.isEnabled || this.#simple.use(token, nowMs) !== undefined) return;
    if (authRevision < this.#validFromRevision) return;
    if (!this.#hasPassword(username, Buffer.from(passwordHash, "latin1"))) return;
    this.#simple.add(token, username, nowMs);
  }

  #simpleCallerOf(token: string): Caller | TokenRejection {
    const username = this.#simple.use(token, this.#options.driver.nowMs);
    if (username === undefined) return this.#simple.rejectionOf(token);
    return { username, authRevision: this.store.revision };
  }

  logOutdated({ username, authRevision }: Caller, remoteAddress: string): void {
    const { revision } = this.store;
    this.#tokenLog.warn("outdated auth token", {
      cause:
        authRevision < revision
          ? "users or roles have changed since it was issued"
          : "it was issued before a restore, by another cluster, or by a member that is ahead",
      user: username,
      "token-auth-revision": authRevision,
      "auth-revision": revision,
      "remote-addr": remoteAddress,
    });
  }

  prepare(token: string, requester?: Requester, mayCatchUp = true): Promise<void> | undefined {
    const signed = this.#signed;
    if (signed !== undefined) {
      const catchUp = (): Promise<void> | undefined =>
        mayCatchUp && signed.isAhead(token, this.store) ? this.#catchUp(requester) : undefined;
      // Verify the JWT even if auth is disabled: it may be enabled before the call is authorized.
      return signed.needsVerification(token)
        ? signed.verify(token, requester).then(catchUp)
        : catchUp();
    }
    const { state, driver } = this.#options;
    if (!this.store.isEnabled || this.#simple.use(token, driver.nowMs) !== undefined) {
      return undefined;
    }
    // Another member may have issued the token in an entry that is not applied here yet.
    const isAhead = (tokenIndexOf(token) ?? 0) > state.current.machine.appliedIndex;
    return isAhead && mayCatchUp ? this.#catchUp(requester) : undefined;
  }

  #catchUp(requester: Requester | undefined): Promise<void> {
    return promised((waiter) => this.#options.barrier.readIndex(waiter, false, requester));
  }

  async login(
    name: string,
    password: string,
    isAbandoned: () => boolean,
    requester?: Requester,
  ): Promise<string> {
    // A halted member cannot use Raft, but may hold the last copy of the data. Root can still log
    // in locally, to save a snapshot.
    const { isHalted } = this.#options.lifecycle;
    if (!isHalted) await this.#catchUp(requester);
    for (;;) {
      const caller = await this.checkPassword(name, password, isAbandoned, requester);
      if (isHalted && !this.store.isRoot(name)) throw errors.Stopped;
      if (this.#signed !== undefined) return this.#signed.issue(caller, this.store);
      const checked = this.store.user(name)?.passwordHash;
      const simpleToken = newTokenPrefix(this.#options.entropy);
      if (isHalted) return this.#localToken(simpleToken, name);
      const index = await this.#propose(
        { type: "authenticate", name, simpleToken },
        ANONYMOUS,
        requester,
      );
      // Return the token only if the password is unchanged. A password change applied between the
      // check and the login's entry could not have revoked this token, which did not exist yet.
      if (this.#hasPassword(name, checked)) return simpleTokenOf(simpleToken, index);
    }
  }

  /**
   * Issues a simple token without going through Raft, so the token is valid only on this member.
   */
  #localToken(prefix: string, name: string): string {
    const { state, driver } = this.#options;
    const token = simpleTokenOf(prefix, state.current.machine.appliedIndex);
    this.#simple.add(token, name, driver.nowMs);
    return token;
  }

  /* Passwords */

  async checkPassword(
    name: string,
    password: string,
    isAbandoned: () => boolean,
    requester?: Requester,
  ): Promise<Caller> {
    for (;;) {
      if (!this.store.isEnabled) throw errors.AuthNotEnabled;
      const user = this.store.user(name);
      if (user?.options?.noPassword === true) throw errors.NoPasswordUser;
      const hash = user?.passwordHash;
      if (
        hash === undefined ||
        !(await this.#passwords.matches(password, hash, isAbandoned, requester))
      ) {
        // Do not log an unknown user name: it may be a password typed into the wrong field.
        this.#passwordLog.warn("invalid authentication was requested", {
          cause: user === undefined ? "no such user" : "wrong password",
          user: user?.name ?? "(unknown)",
        });
        throw errors.AuthFailed;
      }
      if (this.#hasPassword(name, hash))
        return { username: name, authRevision: this.store.revision };
    }
  }

  #hasPassword(name: string, hash: Buffer | undefined): boolean {
    return hash !== undefined && this.store.user(name)?.passwordHash.equals(hash) === true;
  }

  hashPassword(password: string): Promise<Buffer> {
    return this.#passwords.hash(password);
  }

  /* Changes */

  async change(request: AuthRequest, caller: Caller, call?: Presence): Promise<void> {
    if (request.type === "roleGrantPermission") return await this.#grant(request, caller, call);
    const isRevoke = request.type === "roleRevokePermission";
    await this.#propose(
      isRevoke ? { ...request, keepsWatches: false } : request,
      caller,
      undefined,
      call,
    );
  }

  /** Grants a permission so that it replaces the role's permission for the same range. */
  async #grant(
    request: AuthRequest<"roleGrantPermission">,
    caller: Caller,
    call?: Presence,
  ): Promise<void> {
    const { name, perm } = request;
    const grant = (): Promise<number> => this.#propose(request, caller, undefined, call);
    if (perm === undefined) return void (await grant());
    const { key, rangeEnd, permType: type } = perm;
    const wanted = { type, key: key.toString("latin1"), rangeEnd: rangeEnd.toString("latin1") };
    const plan = (): ReturnType<typeof planGrant> => {
      const role = this.store.role(name);
      return role ? planGrant(role, wanted, this.#options.negotiation.hasEtcd) : "grant";
    };
    if (plan() === "grant") await grant();
    // This also covers a grant that a concurrent change has turned into a duplicate.
    if (plan() !== "replace") return;
    const keepsWatches = type !== PermissionType.WRITE;
    const revoke = {
      type: "roleRevokePermission",
      role: name,
      key,
      rangeEnd,
      keepsWatches,
    } as const;
    await this.#propose(revoke, caller, undefined, call).catch((error: unknown) => {
      if (error !== errors.PermissionNotGranted) throw error;
    });
    await grant();
  }

  /** Proposes an auth request, and resolves to the index of its log entry. */
  async #propose(
    auth: AuthRequest,
    caller: Caller,
    requester?: Requester,
    call?: Presence,
  ): Promise<number> {
    const response = await promised<ApplyResponse>(
      (waiter) => this.#options.proposer.propose({ kind: "auth", auth }, waiter, caller, requester),
      call,
    );
    if (response.kind !== "auth") throw errors.Stopped;
    return response.index;
  }

  /** Called on every member for each auth request that succeeded, before the next entry. */
  applied(request: AuthRequest, index: number): void {
    const { driver, logger } = this.#options;
    this.#saveValidFrom(request.type === "disable");
    switch (request.type) {
      case "authenticate":
        if (this.#signed !== undefined) return;
        return this.#simple.add(
          simpleTokenOf(request.simpleToken, index),
          request.name,
          driver.nowMs,
        );
      case "disable":
        logger.info("disabled authentication");
        return this.#simple.revoke(() => true);
      case "enable":
        logger.info("enabled authentication");
        return this.#notify();
      case "userChangePassword":
      case "userDelete":
        this.#simple.revoke((username) => username === request.name);
        return this.#notify();
      case "roleRevokePermission":
        if (!request.keepsWatches) return this.#notify();
        this.#notifyAtMs = Math.min(this.#notifyAtMs, driver.nowMs + REGRANT_MS_MAX);
        return;
      // A grant can also take a permission away, by replacing READWRITE with WRITE.
      case "roleGrantPermission":
      case "roleDelete":
      case "userRevokeRole":
        return this.#notify();
      case "status":
      case "userAdd":
      case "userGet":
      case "userGrantRole":
      case "userList":
      case "roleAdd":
      case "roleGet":
      case "roleList":
        return;
    }
  }

  /** Revokes outdated tokens after a snapshot, which may hold auth changes never applied here. */
  storeReplaced(before: AuthReader): void {
    const hasChanged = this.store.revision !== before.revision;
    this.#saveValidFrom(hasChanged);
    this.#simple.revoke(
      (name) =>
        hasChanged ||
        !this.store.isEnabled ||
        !this.#hasPassword(name, before.user(name)?.passwordHash),
    );
    this.#warnIfSuspended();
    this.#warnOfUnloweredPermissions();
    this.#notify();
  }

  #saveValidFrom(endsEarlierTokens: boolean): void {
    const { revision } = this.store;
    if (endsEarlierTokens) this.#validFromRevision = revision;
    writeValidFrom(this.#options.state.current.backend, this.#validFromRevision, revision);
  }

  #notify(): void {
    this.#notifyAtMs = Number.POSITIVE_INFINITY;
    for (const listener of this.#listeners) listener();
  }

  #warnIfSuspended(): void {
    if (this.store.mode !== "suspended") return;
    this.#options.logger.warn(
      "authentication is not enforced: this store was restored with --without-auth, and any " +
        "client can read and write every key; run `holdfast ctl auth enable` to enforce its " +
        "users and roles, or `holdfast ctl auth disable` to end this warning",
    );
  }

  #warnOfUnloweredPermissions(): void {
    const roles = this.store.roleNames().filter((name) => {
      const role = this.store.role(name);
      return role !== undefined && unloweredPermissions(role).length > 0;
    });
    if (roles.length === 0) return;
    this.#options.logger.warn(
      "a role has two permissions for one range, and the wider one still applies; find the range " +
        "with `holdfast ctl role get`, and grant the intended permission again",
      { roles: roles.join() },
    );
  }

  tick(nowMs: number): void {
    if (nowMs >= this.#notifyAtMs) this.#notify();
    if (nowMs < this.#sweepAtMs) return;
    this.#sweepAtMs = nowMs + SWEEP_INTERVAL_MS;
    this.#simple.dropExpired(nowMs);
  }
}
