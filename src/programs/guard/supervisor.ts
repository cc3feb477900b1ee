/**
 * Decides when `holdfast guard run` starts, signals and stops its command. All I/O goes through the
 * injected client and runner.
 */
import { assert } from "#base";
import {
  type Denial,
  GuardMonitor,
  type GuardReason,
  type GuardRuntime,
  type GuardValues,
  isDefinite,
  type MonitorOptions,
  type Permit,
  sameValues,
  type GuardDecision,
} from "#client/guard";
import { backoffMs } from "#io";
import type { SignalEffect } from "./signal-rules.ts";

/** The guard's exit codes, from sysexits.h where one fits. */
export const GuardExit = {
  USAGE: 64,
  /** The guard cannot go on: its watchdog died, or a file cannot be written. */
  FAILED: 74,
  STALE: 75,
  CONDITION: 76,
  CHANGED: 78,
} as const;

const BACKOFF_MS_MIN = 1_000;
const BACKOFF_MS_MAX = 30_000;

/**
 * Why the command was stopped. "guard-stalled" means that the guard hung, so the watchdog stopped
 * the command.
 */
export type StopReason = GuardReason | "guard-stalled";
export type RestartPolicy = "never" | "on-fresh" | "always";
export type ChangeAction = "stop" | "restart" | "ignore" | { readonly signal: NodeJS.Signals };

export interface SupervisorOptions extends Omit<MonitorOptions, "ignoresChanges"> {
  readonly restart: RestartPolicy;
  readonly onChange: ChangeAction;
  /** The longest wait for the command's first start, regardless of what delays it. */
  readonly startTimeoutMs?: number | undefined;
}

/**
 * Runs the command. When the command's configuration goes stale, the runner stops the command
 * without waiting for a call to `stop`.
 */
export interface Runner {
  start(permit: Permit): void;
  /** Gives the command newer configuration and a later deadline; then sends `signal`, if any. */
  extend(permit: Permit, signal?: NodeJS.Signals): void;
  stop(): void;
  forward(signal: number): void;
}

export interface SupervisorEvents {
  log(line: string): void;
  /** A read has shown that the configuration is fresh. */
  fresh(ageMs: number, status: string): void;
}

export interface GuardOutcome {
  /**
   * The guard's exit code. A negative value means that the guard kills itself with signal
   * `-exitCode`, to end in the same way as its command.
   */
  readonly exitCode: number;
  /** The reason for the exit, if the guard itself chose the exit code. */
  readonly error?: string | undefined;
}

interface Stop {
  readonly reason: StopReason;
  readonly detail: string;
}

const STALLED = {
  isPermitted: false,
  reason: "guard-stalled",
  detail: "the guard was frozen or suspended, and its configuration expired",
} as const;

interface Run {
  readonly startedAtMs: number;
  readonly startValues: GuardValues;
  permit: Permit;
  /** Reload signals that were requested and have not been delivered yet. */
  pendingSignals: number;
  stop: Stop | undefined;
}

export class Supervisor {
  readonly monitor: GuardMonitor;
  readonly stops = new Map<StopReason, number>();
  starts = 0;
  /**
   * Resolves when the command has exited for the last time, and the guard has tried to remove its
   * registration from the cluster.
   */
  readonly outcome: Promise<GuardOutcome>;
  readonly #runtime: GuardRuntime;
  readonly #options: SupervisorOptions;
  readonly #runner: Runner;
  readonly #events: SupervisorEvents;
  readonly #resolve: (outcome: GuardOutcome) => void;
  readonly #createdAtMs: number;
  #run: Run | undefined = undefined;
  /** When the guard last had fresh configuration or a running command. */
  #wellAtMs: number;
  #confirmedAtMs = Number.NEGATIVE_INFINITY;
  #updatedAtMs = Number.NEGATIVE_INFINITY;
  #waitingFor: StopReason | undefined = undefined;
  /** Consecutive restarts, for the backoff. Reset when the command has run for `BACKOFF_MS_MAX`. */
  #restarts = 0;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  #isLastRun = false;
  #failure: GuardOutcome | undefined = undefined;
  #isDone = false;

  constructor(
    runtime: GuardRuntime,
    options: SupervisorOptions,
    runner: Runner,
    events: SupervisorEvents,
  ) {
    const { promise, resolve } = Promise.withResolvers<GuardOutcome>();
    this.outcome = promise;
    this.#resolve = resolve;
    this.#runtime = runtime;
    this.#options = options;
    this.#runner = runner;
    this.#events = events;
    this.#createdAtMs = runtime.clock.monotonicMs();
    this.#wellAtMs = this.#createdAtMs;
    const ignoresChanges = options.onChange === "ignore";
    this.monitor = new GuardMonitor(runtime, { ...options, ignoresChanges }, () => this.#update());
  }

  get isRunning(): boolean {
    return this.#run !== undefined;
  }

  /** Forwards a signal to the command, if one is running. */
  signal(signal: number, effect: SignalEffect): void {
    if (effect.isFinal) this.endAfterThisRun();
    if (this.#run !== undefined) this.#runner.forward(signal);
    else if (effect.endsIdleGuard) this.#finish({ exitCode: -signal });
  }

  /** Prevents any further start of the command, regardless of the restart policy. */
  endAfterThisRun(): void {
    this.#isLastRun = true;
  }

  /** Stops the command and ends the guard with this outcome. */
  fail(outcome: GuardOutcome): void {
    this.#failure ??= outcome;
    if (this.#run === undefined) return this.#finish(this.#failure);
    this.monitor.report("stopping");
    this.#runner.stop();
  }

  /** Called by the runner when it has sent a signal that was passed to `extend`. */
  signalled(): void {
    if (this.#run === undefined) return;
    this.#run.pendingSignals -= 1;
    this.#update();
  }

  /**
   * Called by the runner when the command and its descendants have exited. A negative `exitCode` is
   * minus the number of the signal that killed the command.
   */
  exited(exitCode: number, hasExpired: boolean): void {
    const run = this.#run;
    if (run === undefined) return;
    const nowMs = this.#runtime.clock.monotonicMs();
    if (hasExpired && run.stop === undefined) {
      const verdict = this.#verdict(nowMs);
      this.#noteStop(run, verdict.isPermitted ? STALLED : verdict);
    }
    this.#run = undefined;
    this.#wellAtMs = nowMs;
    this.monitor.report("waiting");
    const { restart, onChange } = this.#options;
    const { stop } = run;
    if (this.#failure !== undefined) return this.#finish(this.#failure);
    if (stop === undefined) {
      if (this.#isLastRun || restart !== "always") return this.#finish({ exitCode });
      if (nowMs - run.startedAtMs >= BACKOFF_MS_MAX) this.#restarts = 0;
      const delayMs = backoffMs(this.#restarts, BACKOFF_MS_MIN, BACKOFF_MS_MAX);
      this.#restarts += 1;
      this.#notBeforeMs = nowMs + delayMs;
      const end = exitCode < 0 ? `was killed by signal ${-exitCode}` : `exited with ${exitCode}`;
      this.#events.log(`the command ${end}; restart in ${delayMs / 1000}s`);
      return;
    }
    const isOver = stop.reason === "changed" ? onChange === "stop" : restart === "never";
    if (isOver || this.#isLastRun) return this.#finish(outcomeOf("stopped the command", stop));
    this.#events.log("the command has stopped");
    this.#waitingFor = stop.reason;
  }

  /**
   * Decides whether the command may run. If the cluster seems unreachable but the guard itself was
   * just frozen, the reason given is the guard's stall.
   */
  #verdict(nowMs: number): GuardDecision | typeof STALLED {
    const verdict = this.monitor.verdict();
    const wasPaused = nowMs - this.#updatedAtMs > this.#options.maxStaleMs / 2;
    return wasPaused && !verdict.isPermitted && verdict.reason === "unreachable"
      ? STALLED
      : verdict;
  }

  #update(): void {
    if (this.#isDone || this.#failure !== undefined) return;
    const nowMs = this.#runtime.clock.monotonicMs();
    const verdict = this.#verdict(nowMs);
    this.#updatedAtMs = nowMs;
    const run = this.#run;
    if (run === undefined) this.#whileIdle(this.monitor.verdict(), nowMs);
    else if (run.stop === undefined) this.#whileRunning(run, verdict);
    const { confirmedAtMs, revision } = this.monitor;
    const ageMs = nowMs - confirmedAtMs;
    if (confirmedAtMs <= this.#confirmedAtMs || ageMs >= this.#options.maxStaleMs) return;
    this.#confirmedAtMs = confirmedAtMs;
    this.#wellAtMs = Math.max(this.#wellAtMs, confirmedAtMs);
    const status = verdict.isPermitted ? `fresh at revision ${revision}` : verdict.detail;
    if (!this.#isDone) this.#events.fresh(ageMs, status);
  }

  #whileIdle(verdict: GuardDecision, nowMs: number): void {
    if (verdict.isPermitted) {
      if (nowMs >= this.#notBeforeMs) this.#start(verdict, nowMs);
      return;
    }
    const { restart, maxStaleMs, startTimeoutMs } = this.#options;
    const hasTimeout = this.starts === 0 && startTimeoutMs !== undefined;
    const isStale = nowMs - this.#wellAtMs >= maxStaleMs;
    const isLate = hasTimeout
      ? nowMs - this.#createdAtMs >= startTimeoutMs
      : restart === "never" && isStale;
    if (isLate || (restart === "never" && isDefinite(verdict))) {
      return this.#finish(outcomeOf("did not start the command", verdict));
    }
    // Do not log the short wait at start, before the cluster's first response.
    if (verdict.reason !== this.#waitingFor && (isStale || isKnown(verdict))) {
      this.#waitingFor = verdict.reason;
      this.#events.log(`waiting (${verdict.reason}): ${verdict.detail}`);
    }
  }

  #start(permit: Permit, nowMs: number): void {
    assert(
      this.#run === undefined && !this.#isLastRun,
      "the command must not start while it runs, or after its last run",
    );
    const { values, revision } = permit.snapshot;
    this.#run = {
      startedAtMs: nowMs,
      startValues: values,
      permit,
      pendingSignals: 0,
      stop: undefined,
    };
    this.starts += 1;
    this.#waitingFor = undefined;
    this.monitor.report("running", values);
    this.#events.log(`starting the command on revision ${revision}`);
    this.#runner.start(permit);
  }

  #whileRunning(run: Run, verdict: GuardDecision | typeof STALLED): void {
    if (!verdict.isPermitted) return this.#stop(run, verdict);
    if (verdict.token !== run.permit.token) {
      return this.#stop(run, { reason: "lock-lost", detail: "the lock was lost" });
    }
    const { onChange } = this.#options;
    const { values, revision } = verdict.snapshot;
    const isChanged = !sameValues(values, run.permit.snapshot.values);
    if (isChanged && (onChange === "stop" || onChange === "restart")) {
      const detail = `the configuration changed (read at revision ${revision})`;
      return this.#stop(run, { reason: "changed", detail });
    }
    const signal = isChanged && typeof onChange === "object" ? onChange.signal : undefined;
    const isNew = isChanged || verdict.expiresAtMs !== run.permit.expiresAtMs;
    run.permit = verdict;
    if (signal !== undefined) {
      run.pendingSignals += 1;
      this.#events.log(`sending ${signal} for revision ${revision}`);
    }
    if (run.pendingSignals > 0) this.monitor.report("reloading");
    else this.monitor.report("running", onChange === "ignore" ? run.startValues : values);
    if (isNew) this.#runner.extend(verdict, signal);
  }

  #stop(run: Run, stop: Stop): void {
    this.monitor.report("stopping");
    this.#runner.stop();
    this.#noteStop(run, stop);
  }

  #noteStop(run: Run, stop: Stop): void {
    run.stop = stop;
    this.stops.set(stop.reason, (this.stops.get(stop.reason) ?? 0) + 1);
    this.#events.log(`stopping the command (${stop.reason}): ${stop.detail}`);
  }

  #finish(outcome: GuardOutcome): void {
    if (this.#isDone) return;
    this.#isDone = true;
    void this.monitor.close().then(() => this.#resolve(outcome));
  }
}

function isKnown(denial: Denial): boolean {
  return isDefinite(denial) || denial.reason === "lock-held";
}

function outcomeOf(action: string, { reason, detail }: Stop): GuardOutcome {
  const error = `${action} (${reason}): ${detail}`;
  if (reason === "changed") return { exitCode: GuardExit.CHANGED, error };
  const isCondition = reason === "condition-false" || reason === "key-missing";
  return { exitCode: isCondition ? GuardExit.CONDITION : GuardExit.STALE, error };
}
