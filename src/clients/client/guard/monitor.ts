/**
 * Decides at any moment whether guarded work may run, and keeps the guard's registration current.
 * Clock, timers and client are injected, so the simulator runs this code.
 *
 * A switchover waits until no guard uses an old value, and relies on two rules. A read allows work
 * only if it also finds this guard's registration key, so a later switchover sees this guard. And
 * the work stops before the key's lease can expire, so an expired registration means no work.
 */
import { Code } from "#errors";
import type { Timer } from "#io";
import { ClientError, isRefusal } from "../error.ts";
import { meaningOf } from "../error-table.ts";
import type { CallOptions } from "../types.ts";
import { watchForChanges } from "./change-watcher.ts";
import { checkValues, sameValues } from "./conditions.ts";
import { Freshness } from "./freshness.ts";
import {
  boundMsOf,
  FORGOTTEN_BOUND_MS_DEFAULT,
  type GuardState,
  type Registration,
  withMargin,
} from "./registry.ts";
import { Schedule } from "./schedule.ts";
import { GuardSession, type Reading } from "./session.ts";
import {
  type Denial,
  deny,
  type GuardReason,
  type GuardRuntime,
  type GuardValues,
  type MonitorOptions,
  type GuardDecision,
} from "./types.ts";

const RETRY_MS_MAX = 250;
/**
 * The upper limit on a request's timeout. With a retry every RETRY_MS_MAX, it allows 40 attempts of
 * one request to be in flight.
 */
const REQUEST_MS_MAX = 10_000;
const REVOKE_MS = 2_000;
/** Timers stop while the machine is suspended, so the clock is checked at least this often. */
const TICK_MS_MAX = 1_000;

const LOCK_REASONS: ReadonlySet<GuardReason> = new Set(["lock-held", "lock-lost"]);

type Task = "grant" | "renew" | "publish" | "quorumRead" | "localRead" | "lock" | "settle";

export class GuardMonitor {
  readonly #runtime: GuardRuntime;
  readonly #options: MonitorOptions;
  readonly #onUpdate: () => void;
  readonly #retryMs: number;
  readonly #pollMs: number;
  /** How long guarded work may go on after each renewal of the guard's lease. */
  readonly #leaseMs: number;
  readonly #schedules = new Map<Task, Schedule>();
  #session: GuardSession | undefined = undefined;
  #freshness: Freshness;
  #stopWatching: (() => void) | undefined = undefined;
  #timer: Timer | undefined = undefined;
  #checked: { values: GuardValues; denial: Denial | undefined } | undefined = undefined;
  /** Why the guard last lost its lease. Cleared when a later read succeeds or a request fails. */
  #loss: Denial | undefined = undefined;
  #failure: unknown = undefined;
  #state: GuardState = "waiting";
  #valuesInUse: GuardValues | undefined = undefined;
  #reported = { revision: 0, state: this.#state };
  #isClosed = false;

  /** `onUpdate` is called, never synchronously, when permission to work may have changed. */
  constructor(runtime: GuardRuntime, options: MonitorOptions, onUpdate: () => void) {
    const { method, maxStaleMs, pollMsMax = Number.POSITIVE_INFINITY } = options;
    this.#runtime = runtime;
    this.#options = options;
    this.#onUpdate = onUpdate;
    this.#pollMs = Math.min(maxStaleMs / (method === "quorum" ? 4 : 10), pollMsMax);
    this.#retryMs = Math.min(maxStaleMs / 10, RETRY_MS_MAX);
    // The heartbeat method aims to keep load off the leader, so it renews its lease less often.
    this.#leaseMs = method === "quorum" ? maxStaleMs : 3 * maxStaleMs;
    this.#freshness = new Freshness(method, maxStaleMs);
    this.#timer = runtime.timers.after(0, () => this.#update());
  }

  /**
   * The latest monotonic time at which the configuration is known to have been up to date;
   * -Infinity before the first read.
   */
  get confirmedAtMs(): number {
    return this.#freshness.confirmedAtMs;
  }

  /** The store revision of the newest read, or 0. */
  get revision(): number {
    return this.#freshness.latest?.revision ?? 0;
  }

  get #expiresAtMs(): number {
    const leaseEndMs = (this.#session?.renewedAtMs ?? Number.NEGATIVE_INFINITY) + this.#leaseMs;
    return Math.min(this.confirmedAtMs + this.#options.maxStaleMs, leaseEndMs);
  }

  verdict(): GuardDecision {
    const nowMs = this.#runtime.clock.monotonicMs();
    const snapshot = this.#freshness.latest;
    const expiresAtMs = this.#expiresAtMs;
    if (snapshot === undefined || nowMs >= expiresAtMs) return this.#whyStale(nowMs);
    if (this.#checked?.values !== snapshot.values) {
      const { values } = snapshot;
      this.#checked = { values, denial: checkValues(this.#options, values) };
    }
    if (this.#checked.denial !== undefined) return this.#checked.denial;
    const { lock } = this.#options;
    const holder = snapshot.lockHolder;
    if (lock !== undefined && holder?.key.toString() !== this.#session?.lockKey) {
      if (holder === undefined) return deny("lock-lost", `this guard does not hold lock "${lock}"`);
      const by = holder.value.toString() || holder.key.toString();
      return deny("lock-held", `lock "${lock}" is held by ${by}`);
    }
    return { isPermitted: true, snapshot, expiresAtMs, token: holder?.createRevision };
  }

  #whyStale(nowMs: number): Denial {
    if (this.#loss !== undefined) return this.#loss;
    const failure = this.#failure;
    if (failure instanceof ClientError && isRejection(failure)) {
      return deny("rejected", `the cluster rejected a request: ${failure.message}`);
    }
    return this.#freshness.diagnose(nowMs, describeFailure(failure));
  }

  /** Publishes the guarded work's state. `values` are those that the work uses while "running". */
  report(state: GuardState, values?: GuardValues): void {
    if (state === this.#state && values === this.#valuesInUse) return;
    this.#state = state;
    this.#valuesInUse = values;
    this.#wakeAfter(0);
  }

  /**
   * Removes the registration and releases the lock. Call it only after the work has stopped.
   * Resolves to false if the lease could not be revoked yet. The client goes on trying.
   */
  async close(): Promise<boolean> {
    this.#isClosed = true;
    this.#timer?.cancel();
    return await this.#endSession(true);
  }

  async #endSession(isIdle: boolean): Promise<boolean> {
    const session = this.#session;
    this.#session = undefined;
    this.#stopWatching?.();
    this.#stopWatching = undefined;
    this.#schedules.clear();
    this.#freshness = new Freshness(this.#options.method, this.#options.maxStaleMs);
    this.#reported = { revision: 0, state: this.#state };
    if (session === undefined || !isIdle) return isIdle;
    const call = { timeoutMs: REVOKE_MS, isRepeatable: true };
    return await this.#runtime.client.lease.revoke(session.lease, call).then(
      () => true,
      (error: unknown) => isRefusal(error, "LeaseNotFound"),
    );
  }

  #loseSession(loss: Denial): void {
    this.#loss = loss;
    void this.#endSession(this.#state === "waiting");
  }

  #wakeAfter(delayMs: number): void {
    this.#timer?.cancel();
    if (!this.#isClosed) this.#timer = this.#runtime.timers.after(delayMs, () => this.#update());
  }

  #update(): void {
    if (!this.#isClosed) this.#onUpdate();
    if (this.#isClosed) return;
    const nowMs = this.#runtime.clock.monotonicMs();
    let wakeMs = nowMs + TICK_MS_MAX;
    for (const [task, send] of this.#wantedRequests()) {
      const schedule = this.#scheduleOf(task);
      if (schedule.dueMs <= nowMs) void this.#attempt(schedule, send, nowMs);
      wakeMs = Math.min(wakeMs, schedule.dueMs);
    }
    if (this.#expiresAtMs > nowMs) wakeMs = Math.min(wakeMs, this.#expiresAtMs);
    this.#wakeAfter(Math.ceil(wakeMs - nowMs));
  }

  #scheduleOf(task: Task): Schedule {
    const retryMsMax = this.#options.maxStaleMs / 10;
    const schedule = this.#schedules.get(task) ?? new Schedule(this.#retryMs, retryMsMax);
    this.#schedules.set(task, schedule);
    return schedule;
  }

  async #attempt(schedule: Schedule, send: Request, nowMs: number): Promise<void> {
    const session = this.#session;
    // Let a retry use any endpoint: the nearest member may have lost its quorum, and the client may
    // notice that too late.
    const preferNearest = !schedule.isUnanswered;
    const succeeded = schedule.begin(nowMs);
    const timeoutMs = Math.min(this.#options.maxStaleMs, REQUEST_MS_MAX);
    try {
      const intervalMs = await send({ timeoutMs, preferNearest }, nowMs);
      succeeded(intervalMs, this.#runtime.clock.monotonicMs() - nowMs);
    } catch (error) {
      if (this.#session !== session) return;
      this.#failure = error;
      this.#loss = undefined;
      if (isRefusal(error, "LeaseNotFound")) {
        this.#loseSession(deny("registration-lost", "the cluster no longer has the guard's lease"));
      }
    }
    this.#update();
  }

  #wantedRequests(): [Task, Request][] {
    const verdict = this.verdict();
    const wantsLock = verdict.isPermitted || LOCK_REASONS.has(verdict.reason);
    if (this.#session?.hasAskedForLock === true && !wantsLock && this.#state === "waiting") {
      // The guard has asked for the lock but can no longer use it. Revoke the whole lease, not just
      // the lock key, so that no delayed request can take the lock again.
      this.#loseSession(verdict);
    }
    const session = this.#session;
    if (session === undefined) return [["grant", (call, nowMs) => this.#grant(call, nowMs)]];
    const wanted: [Task, Request][] = [
      ["renew", (call, nowMs) => this.#renew(session, call, nowMs)],
    ];
    const registration = this.#registration();
    if (!session.hasStored(registration)) {
      wanted.push(["publish", (call) => this.#publish(session, registration, call)]);
    }
    if (session.registeredAtMs === undefined) return wanted;
    if (this.#freshness.needsQuorumRead(this.#runtime.clock.monotonicMs())) {
      wanted.push(["quorumRead", (call, nowMs) => this.#read(session, true, call, nowMs)]);
    }
    if (this.#options.method === "heartbeat") {
      wanted.push(["localRead", (call, nowMs) => this.#read(session, false, call, nowMs)]);
    }
    const { latest } = this.#freshness;
    const { lockKey } = session;
    if (lockKey !== undefined && wantsLock && latest?.isQueuedForLock === false) {
      wanted.push(["lock", (call) => this.#queueForLock(session, lockKey, call)]);
    }
    // A registration key that has existed for `ageMs` proves that the cluster was not wiped or
    // restored in that time. Record this, so that a switchover need not wait for guards whose
    // registrations might have been erased.
    const ageMs = Math.max(FORGOTTEN_BOUND_MS_DEFAULT, boundMsOf(this.#options));
    const isOldEnough = this.confirmedAtMs - session.registeredAtMs >= ageMs;
    if (isOldEnough && latest?.incarnation !== undefined && latest.settledMs < ageMs) {
      const settled = { incarnation: latest.incarnation, ageMs };
      wanted.push(["settle", (call) => session.markSettled(settled, call).then(() => ageMs)]);
    }
    return wanted;
  }

  /**
   * Returns the JSON value of the guard's registration key. After the first report, its `revision`
   * advances only when the work's state changes or a switchover asks for it.
   */
  #registration(): string {
    const { latest } = this.#freshness;
    const state = this.#state;
    let { revision } = this.#reported;
    if (latest !== undefined && this.#usesNothingOlderThan(latest)) {
      const isAsked = revision === 0 || revision < latest.barrierRevision;
      if (isAsked || state !== this.#reported.state) revision = latest.revision;
    }
    this.#reported = { revision, state };
    const { name, key, isPrefix, method, maxStaleMs, stopMs, ignoresChanges } = this.#options;
    const fixed = { name, key, isPrefix, method, maxStaleMs, stopMs, ignoresChanges };
    return JSON.stringify({ ...fixed, state, revision } satisfies Registration);
  }

  #usesNothingOlderThan({ values }: Reading): boolean {
    if (this.#state !== "running") return this.#state === "waiting";
    return this.#valuesInUse !== undefined && sameValues(this.#valuesInUse, values);
  }

  async #grant(call: CallOptions, sentAtMs: number): Promise<number> {
    const { client } = this.#runtime;
    const ttlSeconds = Math.ceil(withMargin(this.#leaseMs + this.#options.stopMs) / 1000);
    const { id } = await client.lease.grant(ttlSeconds, call);
    // Attempts can overlap. If another has already granted a lease, this one expires unused.
    if (this.#session === undefined && !this.#isClosed) {
      this.#session = new GuardSession(client, this.#options, id, sentAtMs);
      this.#scheduleOf("renew").dueMs = sentAtMs + this.#leaseMs / 4;
    }
    return 0;
  }

  async #renew(session: GuardSession, call: CallOptions, sentAtMs: number): Promise<number> {
    await this.#runtime.client.lease.keepAliveOnce(session.lease, call);
    session.renewedAtMs = Math.max(session.renewedAtMs, sentAtMs);
    return this.#leaseMs / 4;
  }

  async #publish(session: GuardSession, registration: string, call: CallOptions): Promise<number> {
    const revision = await session.publish(registration, call);
    if (this.#session !== session || session.registeredAtMs !== undefined) return 0;
    session.registeredAtMs = this.#runtime.clock.monotonicMs();
    this.#freshness.noteWrite(revision);
    this.#stopWatching = watchForChanges(this.#runtime, this.#options, session, {
      changed: () => this.#readSoon(),
      failed: (error) => {
        this.#failure = error;
        this.#readSoon();
      },
    });
    return 0;
  }

  async #queueForLock(session: GuardSession, lockKey: string, call: CallOptions): Promise<number> {
    await session.queueForLock(lockKey, call);
    this.#readSoon();
    return this.#retryMs;
  }

  #readSoon(): void {
    this.#scheduleOf(this.#options.method === "quorum" ? "quorumRead" : "localRead").trigger();
    this.#wakeAfter(0);
  }

  async #read(
    session: GuardSession,
    isLinearizable: boolean,
    call: CallOptions,
    sentAtMs: number,
  ): Promise<number> {
    const { client, clock } = this.#runtime;
    const freshness = this.#freshness;
    const attempt = freshness.begin(sentAtMs, isLinearizable);
    const endpoint = isLinearizable ? undefined : client.endpoints[0];
    const reading = await session.read(!isLinearizable, { ...call, endpoint });
    if (this.#session !== session) return 0;
    this.#loss = undefined;
    if (isLinearizable) this.#failure = undefined;
    const reset = freshness.resetIn(reading, attempt);
    if (reset !== undefined) this.#loseSession(deny("cluster-reset", reset.message));
    else if (!freshness.accept(reading, attempt, clock.monotonicMs())) return this.#retryMs;
    else if (!session.confirm(reading)) {
      this.#loseSession(
        deny("registration-lost", "the guard's registration expired or was deleted"),
      );
    }
    const isFresh = this.#expiresAtMs > clock.monotonicMs();
    return isFresh ? this.#pollMs : Math.min(this.#pollMs, this.#retryMs);
  }
}

/** Sends one attempt; resolves with the time until the request is due again. */
type Request = (call: CallOptions, sentAtMs: number) => Promise<number>;

export function describeFailure(error: unknown): string {
  if (error === undefined) return "no response";
  if (error instanceof ClientError) return error.detail ?? error.message;
  return error instanceof Error ? error.message : JSON.stringify(error);
}

/**
 * Whether the cluster refuses the request until an operator acts. That includes a refused token,
 * because the call has already tried to log in again, and a full store or quota.
 */
function isRejection(error: ClientError): boolean {
  const { remedy } = meaningOf(error, false);
  if (error.code === Code.RESOURCE_EXHAUSTED && remedy === "report") return true;
  return error.code !== Code.CANCELLED && remedy === "stop";
}
