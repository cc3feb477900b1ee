/**
 * Sends clients on to other members while this one cannot serve (docs/design/failover.md).
 *
 * Invariant: `NoConnection` makes a client repeat even a write, so it answers only a request that
 * can never take effect.
 */
import { errors } from "#errors";
import type { ServerCall, ServerStream } from "#grpc";
import type { Clock, Timers } from "#io";
import type { MemberServing, Obstacle } from "#member";
import type { Requester } from "#scheduler";
import { InternalCall } from "./caller-client.ts";
import { type Policy, type ServedMethods, wantsLeader } from "./policy.ts";
import { DEADLINE_STEP_MS, RetryAges } from "./retry-ages.ts";

/** A request that comes back waits for this share of its age, so its client's attempts last. */
const HOLD_SHARE = 0.25;
/** The longest such wait: by default, etcd's timeout for one attempt. */
const HOLD_ELECTION_TIMEOUTS_MAX = 7;
/** A retry may wait that long at each other member before it returns. */
const REMEMBERED_HOLDS = 6;
/** Memory of the calls that wait. If exceeded: calls are admitted, and wait as on etcd. */
const HELD_BYTES_MAX = 32 * 1024 * 1024;
const HELD_CALL_BYTES = 2_048;
/** After this long, a caller with a deadline is told of an obstacle that has its own error. */
const EXPLAIN_ELECTION_TIMEOUTS = 0.5;
/** A call with less time left could spend it all on retries, if its client has no other member. */
const DETOUR_LEFT_MS_MIN = 5 * DEADLINE_STEP_MS;
/** A connection's streams are ended at this many checks in a row. After that, they stay longer. */
const QUICK_MOVES = 8;
const SLOW_MOVE_ELECTION_TIMEOUTS = 2;
/**
 * After this long without a leader, a stream that requires one stays. The other members may have
 * lost theirs at the same moment, and would refuse it for good before this one does (gate.ts).
 */
const LEADERLESS_MOVE_ELECTION_TIMEOUTS = 1.5;

export interface FailoverOptions {
  readonly member: { readonly serving: MemberServing; readonly leader: bigint };
  readonly clock: Clock;
  readonly timers: Timers;
  readonly electionTimeoutMs: number;
}

/** How often in a row the streams of one connection were ended, and when last. */
interface Moves {
  readonly count: number;
  readonly atMs: number;
}

export class Failover {
  /** Calls and streams that were sent on. */
  count = 0;
  readonly #options: FailoverOptions;
  readonly #methods: ServedMethods;
  readonly #ages: RetryAges;
  /** Calls that wait to be sent on, each with the function that admits it instead. */
  readonly #held = new Map<ServerCall, () => void>();
  #heldBytes = 0;
  readonly #streams = new Map<ServerCall, () => boolean>();
  #moves = new Map<string, Moves>();
  readonly #afterRecovery: (() => void)[] = [];
  #leaderlessSinceMs: number | undefined;
  #isClosed = false;

  constructor(options: FailoverOptions, methods: ServedMethods) {
    this.#options = options;
    this.#methods = methods;
    const holdMsMax = HOLD_ELECTION_TIMEOUTS_MAX * options.electionTimeoutMs;
    this.#ages = new RetryAges(REMEMBERED_HOLDS * holdMsMax);
    this.leaderChanged(options.member.leader);
  }

  /**
   * Takes over a new call that another member should serve, and returns whether it did. If this
   * member recovers while the call waits, it is given to `admit`.
   */
  takes(
    call: ServerStream,
    { isSentOn, inQuarantine }: Policy,
    request: Buffer,
    admit: (call: ServerStream, request: Buffer) => void,
  ): boolean {
    const { member, clock, electionTimeoutMs } = this.#options;
    const { obstacle, isStalled, isUnsteady } = member.serving;
    if ((obstacle === undefined && !isUnsteady) || !isRetried(call)) return false;
    if (isUnderRepair(obstacle) && inQuarantine === "served") return false;
    if (!(typeof isSentOn === "boolean" ? isSentOn : isSentOn(request))) return false;
    const ageMs = this.#ages.note(call, request, clock.monotonicMs());
    if (obstacle === undefined) {
      // An older request has found no better member. A younger one may only look like another.
      if (ageMs > DEADLINE_STEP_MS || call instanceof InternalCall) return false;
      if (call.deadlineMs - clock.monotonicMs() < DETOUR_LEFT_MS_MIN) return false;
      this.#sendOn(call);
      return true;
    }
    // Without a deadline, equal requests look like one, so their age proves nothing.
    const hasDeadline = Number.isFinite(call.deadlineMs);
    const isStuck = hasDeadline && ageMs >= EXPLAIN_ELECTION_TIMEOUTS * electionTimeoutMs;
    if (isStuck && !isStalled) return false;
    const holdMs = Math.min(HOLD_SHARE * ageMs, HOLD_ELECTION_TIMEOUTS_MAX * electionTimeoutMs);
    // Such a call was never served by waiting, and one that polls would wait ever longer.
    const isPoll = !hasDeadline && !isStalled;
    if (holdMs < 1 || isPoll || this.#isClosed) this.#sendOn(call);
    else if (this.#heldBytes >= HELD_BYTES_MAX) return false;
    else this.#hold(call, holdMs, HELD_CALL_BYTES + request.length, () => admit(call, request));
    return true;
  }

  /** Sends on an admitted call that has had no effect, if its client gains. Returns whether. */
  takesBack(call: ServerCall): boolean {
    if (!this.#isWithdrawable(call)) return false;
    this.#sendOn(call);
    return true;
  }

  /**
   * Ends a stream, for its client to open it elsewhere, when the member cannot serve or is stale,
   * and `gains` says so. A new stream is never refused: it may need only what this member has.
   */
  moveWhen(call: ServerStream, gains: () => boolean): void {
    if (!isRetried(call)) return;
    this.#streams.set(call, gains);
    call.atEnd(() => this.#streams.delete(call));
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Runs `task` an election timeout after the member serves again, when retries have come in. */
  afterRecovery(task: () => void): void {
    this.#afterRecovery.push(task);
  }

  leaderChanged(leader: bigint): void {
    this.#leaderlessSinceMs =
      leader === 0n ? (this.#leaderlessSinceMs ?? this.#options.clock.monotonicMs()) : undefined;
  }

  /** Call it at each of the member's checks. */
  check(): void {
    const { member, timers, electionTimeoutMs } = this.#options;
    if (member.serving.obstacle === undefined) {
      if (member.serving.isStale) this.#moveStreams();
      else if (!member.serving.isUnsteady) this.#moves.clear();
      for (const task of this.#afterRecovery.splice(0)) timers.after(electionTimeoutMs, task);
      // Not from inside the member's loop.
      timers.soon(() => [...this.#held.values()].forEach((admit) => admit()));
      return;
    }
    member.serving.withdraw((requester) => {
      const isChosen = isCall(requester) && this.#isWithdrawable(requester);
      if (isChosen) this.count += 1;
      return isChosen;
    }, errors.NoConnection);
    this.#moveStreams();
  }

  /** The member is stopping, so nothing waits for it to recover. */
  close(): void {
    this.#isClosed = true;
    for (const task of this.#afterRecovery.splice(0)) task();
    const lockWaiters = [...this.#streams.keys()].filter((call) => call instanceof InternalCall);
    for (const call of [...this.#held.keys(), ...lockWaiters]) this.#sendOn(call);
  }

  #isWithdrawable(call: ServerCall): boolean {
    // A stream waits for a read if its auth token is newer than the store.
    if (this.#streams.has(call)) return true;
    const policy = this.#methods.get(call.path)?.policy;
    if (policy === undefined || policy.isSentOn === false || !isRetried(call)) return false;
    return (
      !isUnderRepair(this.#options.member.serving.obstacle) || policy.inQuarantine !== "served"
    );
  }

  #hold(call: ServerStream, holdMs: number, bytes: number, admit: () => void): void {
    const timer = this.#options.timers.after(holdMs, () => this.#sendOn(call));
    let isHeld = true;
    const release = (): void => {
      if (!isHeld) return;
      isHeld = false;
      timer.cancel();
      this.#held.delete(call);
      this.#heldBytes -= bytes;
    };
    this.#heldBytes += bytes;
    this.#held.set(call, () => {
      if (!isHeld) return;
      release();
      admit();
    });
    call.atEnd(release);
  }

  #moveStreams(): void {
    const { clock, electionTimeoutMs } = this.#options;
    const nowMs = clock.monotonicMs();
    const slowMs = SLOW_MOVE_ELECTION_TIMEOUTS * electionTimeoutMs;
    const before = this.#moves;
    this.#moves = new Map([...before].filter(([, { atMs }]) => nowMs - atMs < 2 * slowMs));
    const leaderlessMs = nowMs - (this.#leaderlessSinceMs ?? nowMs);
    const isLate = leaderlessMs >= LEADERLESS_MOVE_ELECTION_TIMEOUTS * electionTimeoutMs;
    for (const [call, gains] of [...this.#streams]) {
      if (isLate && wantsLeader(call)) continue;
      const { count, atMs } = before.get(call.peer.address) ?? { count: 0, atMs: nowMs };
      if ((count >= QUICK_MOVES && nowMs - atMs < slowMs) || !gains()) continue;
      this.#moves.set(call.peer.address, { count: count + 1, atMs: nowMs });
      this.#sendOn(call);
    }
  }

  #sendOn(call: ServerCall): void {
    this.count += 1;
    call.fail(errors.NoConnection.code, errors.NoConnection.message);
  }
}

/**
 * Whether the client repeats the call elsewhere, and often enough. Only etcd's Go client and
 * Holdfast's do, and only they send this field. Others would fail where waiting succeeds.
 */
function isRetried(call: ServerCall): boolean {
  if (call instanceof InternalCall && !call.isRepeatable) return false;
  return call.metadata("client-api-version") !== undefined;
}

function isCall(requester: Requester): requester is ServerCall {
  return "path" in requester;
}

/** An operator must still be able to log in to such a member, and examine it. */
function isUnderRepair(obstacle: Obstacle | undefined): boolean {
  return obstacle === "quarantined" || obstacle === "halted";
}
