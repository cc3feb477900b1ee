/** `client.guard`: configuration that a program may act on only while it is provably fresh. */
import type { Timer } from "#io";
import { checkedOnRead, offAbort, onAbort, unlessCancelled } from "../abort.ts";
import {
  limitArguments,
  listOf,
  oneOf,
  optionsReader,
  reader,
  readFlag,
  readText,
} from "../arguments.ts";
import { deadlineExceeded, shareAcrossCopies } from "../error.ts";
import { readWaitOptions, WAIT } from "../option-rules.ts";
import type { WaitOptions } from "../types.ts";
import { sameValues, validateConditions } from "./conditions.ts";
import { GuardMonitor } from "./monitor.ts";
import { REGISTRY_PREFIX_DEFAULT } from "./registry.ts";
import {
  type Denial,
  deny,
  type GuardCondition,
  type GuardMethod,
  type GuardReason,
  type GuardRuntime,
  type GuardValues,
  type MonitorOptions,
  type Permit,
} from "./types.ts";

export const MAX_STALE_MS_MIN = 100;
const MAX_STALE_MS_DEFAULT = 10_000;
const GRACE_MS_DEFAULT = 15_000;

/** Options of {@link Client.guard}. Keys are relative to the client's namespace. */
export interface GuardOptions {
  /** The key that holds the configuration. */
  readonly key: string;
  /** Guards all keys that start with `key`. */
  readonly prefix?: boolean | undefined;
  /** Short for `conditions: [{ equals }]`. */
  readonly equals?: string | undefined;
  /** Conditions that must all hold for the work to run. */
  readonly conditions?: readonly GuardCondition[] | undefined;
  /** Work must stop once the values may be older than this. Default 10 000. */
  readonly maxStaleMs?: number | undefined;
  /**
   * How freshness is proved. Default "quorum". With "heartbeat", the client's first endpoint must
   * be the local member.
   */
  readonly method?: GuardMethod | undefined;
  /**
   * The longest that work may run between two checks of the guard. The next lock holder and
   * `holdfast guard` switchovers allow this long for the work to stop. Default 15 000.
   */
  readonly graceMs?: number | undefined;
  /** "abort" (default): a change ends the guard. "update": `assertFresh` adopts the new values. */
  readonly onChange?: "abort" | "update" | undefined;
  /** The name of a lock that the guard waits for when it opens, and then holds. */
  readonly lock?: string | undefined;
  /** The guard's name in `holdfast guard list`. */
  readonly name?: string | undefined;
  /**
   * The prefix under which the guard registers, so that a switchover can wait for it. A prefix
   * given here is inside the client's namespace. The default, `/holdfast/guard/`, is outside.
   */
  readonly registryPrefix?: string | undefined;
  /** Cancels opening the guard. */
  readonly signal?: AbortSignal | undefined;
  /** Limits opening the guard, which includes the wait for its lock. Default: no limit. */
  readonly timeoutMs?: number | undefined;
}

const readNumber = reader<number>("a number", (given) => typeof given === "number");
const readOptions = optionsReader<GuardOptions>({
  key: readText,
  prefix: readFlag,
  equals: readText,
  conditions: listOf(
    optionsReader<GuardCondition>({
      key: readText,
      field: readText,
      equals: readText,
      notEquals: readText,
    }),
  ),
  maxStaleMs: readNumber,
  method: oneOf("quorum", "heartbeat"),
  graceMs: readNumber,
  onChange: oneOf("abort", "update"),
  lock: readText,
  name: readText,
  registryPrefix: readText,
  ...WAIT,
});

/** Tells the program that its guarded work must stop, or cannot begin. */
export class GuardError extends Error {
  /** The error's name in stack traces. */
  override readonly name = "GuardError";
  /** Why the work must stop, as a code for programs. `message` has the details. */
  readonly reason: GuardReason | "closed";

  /** Creates the error from a code and a message for the operator. */
  constructor(reason: GuardReason | "closed", message: string) {
    super(message);
    this.reason = reason;
  }
}
shareAcrossCopies(GuardError, "GuardError");

/**
 * Whether this denial of permission to work makes `client.guard` reject at once. For any other
 * denial, `client.guard` waits.
 */
export function isDefinite({ reason }: Denial): boolean {
  return reason === "condition-false" || reason === "key-missing" || reason === "rejected";
}

/**
 * Permission to act on configuration for as long as it is provably fresh. Get it from
 * {@link Client.guard}. An aborted guard stays aborted: close it, and open another.
 */
export class Guard {
  readonly #runtime: GuardRuntime;
  readonly #options: MonitorOptions;
  readonly #monitor: GuardMonitor;
  readonly #active: Set<Guard>;
  readonly #namespace: string;
  readonly #abort = new AbortController();
  readonly #signal = checkedOnRead(AbortSignal.any([this.#abort.signal]), () => void this.#check());
  readonly #opened = Promise.withResolvers<Guard>();
  #permit: Permit | undefined = undefined;
  #giveUpAtMs: number;
  #graceTimer: Timer | undefined = undefined;
  #closing: Promise<void> | undefined = undefined;

  private constructor(
    runtime: GuardRuntime,
    options: MonitorOptions,
    active: Set<Guard>,
    namespace: string,
  ) {
    this.#namespace = namespace;
    this.#active = active.add(this);
    this.#runtime = runtime;
    this.#options = options;
    this.#giveUpAtMs = runtime.clock.monotonicMs() + options.maxStaleMs;
    this.#monitor = new GuardMonitor(runtime, options, () => this.#check());
  }

  /** @internal Use `Client.guard`. The guard is in `active` until it is closed. */
  static async open(
    runtime: GuardRuntime,
    given: GuardOptions,
    active: Set<Guard>,
    namespace: string,
  ): Promise<Guard> {
    const options = readOptions(given, "client.guard");
    const guard = new Guard(runtime, monitorOptionsOf(options, namespace), active, namespace);
    const close = (): void => void guard.close();
    if (options.signal?.aborted === true) close();
    onAbort(options.signal, close);
    const { timeoutMs } = options;
    const expire = (): void => guard.#opened.reject(deadlineExceeded("the guard to open"));
    const timer = timeoutMs === undefined ? undefined : runtime.timers.after(timeoutMs, expire);
    try {
      return await guard.#opened.promise;
    } catch (error) {
      await guard.close();
      throw error;
    } finally {
      timer?.cancel();
      offAbort(options.signal, close);
    }
  }

  /** Aborted with a GuardError when the work must stop. Pass it to whatever takes long. */
  get signal(): AbortSignal {
    return this.#signal;
  }

  /** The guarded values, by full key. With `onChange: "update"`, `assertFresh` replaces them. */
  get values(): GuardValues {
    const { values } = (this.#permit as Permit).snapshot;
    const { length } = this.#namespace;
    if (length === 0) return values;
    return new Map([...values].map(([key, value]) => [key.slice(length), value]));
  }

  /** The value of `key` itself as text; undefined if a guarded prefix has no such key. */
  get value(): string | undefined {
    return (this.#permit as Permit).snapshot.values.get(this.#options.key)?.toString();
  }

  /** The store revision at which `values` were read. */
  get revision(): number {
    return (this.#permit as Permit).snapshot.revision;
  }

  /** With `lock`: a fencing token that grows with each holder. */
  get token(): number | undefined {
    return this.#permit?.token;
  }

  /** How stale the most recently read values may be, at most, in milliseconds. */
  get ageMs(): number {
    return this.#runtime.clock.monotonicMs() - this.#monitor.confirmedAtMs;
  }

  /**
   * Throws GuardError unless work may go on. Checks the clock and sends nothing, so it also works
   * after code that blocked the event loop.
   */
  assertFresh(): void {
    const permit = this.#check();
    this.#abort.signal.throwIfAborted();
    if (permit !== undefined) this.#adopt(permit);
  }

  /**
   * Call once the work has stopped. Unregisters the guard and releases its lock, if any. In an
   * outage it resolves after two seconds. `signal` and `timeoutMs` reject, but the release goes on.
   */
  async close(options?: WaitOptions): Promise<void> {
    const { signal, timeoutMs } = readWaitOptions(options, "guard.close");
    this.#closing ??= this.#monitor.close().then(() => undefined);
    this.#active.delete(this);
    this.#end(new GuardError("closed", "the guard was closed"));
    this.#graceTimer?.cancel();
    const late = Promise.withResolvers<never>();
    const expire = (): void => late.reject(deadlineExceeded("the guard to close"));
    const timer =
      timeoutMs === undefined ? undefined : this.#runtime.timers.after(timeoutMs, expire);
    try {
      await unlessCancelled(Promise.race([this.#closing, late.promise]), signal);
    } finally {
      timer?.cancel();
    }
  }

  /** Closes the guard at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #adopt(permit: Permit): void {
    this.#permit = permit;
    this.#monitor.report("running", permit.snapshot.values);
  }

  #check(): Permit | undefined {
    if (this.#abort.signal.aborted) return undefined;
    const verdict = this.#monitor.verdict();
    const held = this.#permit;
    if (held === undefined) {
      if (!verdict.isPermitted) return this.#keepOpening(verdict);
      this.#adopt(verdict);
      this.#opened.resolve(this);
      return verdict;
    }
    if (!verdict.isPermitted) return this.#stop(verdict);
    if (verdict.token !== held.token) {
      return this.#stop(deny("lock-lost", "the lock was lost"));
    }
    const { values, revision } = verdict.snapshot;
    if (this.#options.ignoresChanges || sameValues(values, held.snapshot.values)) return verdict;
    return this.#stop(deny("changed", `the configuration changed (read at revision ${revision})`));
  }

  #keepOpening(denial: Denial): undefined {
    const nowMs = this.#runtime.clock.monotonicMs();
    if (denial.reason === "lock-held") this.#giveUpAtMs = nowMs + this.#options.maxStaleMs;
    if (isDefinite(denial) || nowMs >= this.#giveUpAtMs) {
      this.#end(new GuardError(denial.reason, denial.detail));
    }
    return undefined;
  }

  #stop({ reason, detail }: Denial): undefined {
    this.#monitor.report("stopping");
    this.#graceTimer = this.#runtime.timers.after(this.#options.stopMs, () => void this.close());
    this.#end(new GuardError(reason, detail));
    return undefined;
  }

  #end(error: GuardError): void {
    this.#opened.reject(error);
    this.#abort.abort(error);
  }
}

limitArguments("guard", Guard.prototype);

function monitorOptionsOf(options: GuardOptions, namespace: string): MonitorOptions {
  const { key, equals, method = "quorum", onChange = "abort" } = options;
  const { maxStaleMs = MAX_STALE_MS_DEFAULT, graceMs = GRACE_MS_DEFAULT } = options;
  const isPrefix = options.prefix === true;
  if (typeof key !== "string" || (key === "" && !isPrefix)) throw new TypeError("key is required");
  if (!Number.isFinite(maxStaleMs) || maxStaleMs < MAX_STALE_MS_MIN) {
    throw new RangeError(`maxStaleMs must be finite and at least ${MAX_STALE_MS_MIN}`);
  }
  if (!Number.isFinite(graceMs) || graceMs < 0) {
    throw new RangeError("graceMs must be finite and not negative");
  }
  const whole = (part: string | undefined) => (part === undefined ? undefined : namespace + part);
  const conditions = (options.conditions ?? []).map((one) => ({ ...one, key: whole(one.key) }));
  const monitor = {
    key: namespace + key,
    isPrefix,
    conditions: [...(equals === undefined ? [] : [{ equals }]), ...conditions],
    method,
    maxStaleMs,
    stopMs: graceMs,
    ignoresChanges: onChange === "update",
    name: options.name ?? "client.guard",
    registryPrefix: whole(options.registryPrefix) ?? REGISTRY_PREFIX_DEFAULT,
    lock: whole(options.lock),
  };
  validateConditions(monitor);
  return monitor;
}
