/** The shipped supervisor, stop timer and heartbeat writer on a simulated host. */
import type { Permit } from "#client/guard";
import { writeHeartbeats } from "../../../src/programs/guard/heartbeat-writer.ts";
import { type SignalEscalation, StopTimer } from "../../../src/programs/guard/signal-escalation.ts";
import {
  type GuardOutcome,
  type Runner,
  Supervisor,
  type SupervisorOptions,
} from "../../../src/programs/guard/supervisor.ts";
import type { SimulatedHost, SimulatedTime } from "./simulated-store.ts";

export const KEY = "/primary";
export const REGISTRY = "/guard/";

/** A guard whose simulated command ignores every signal but SIGKILL, unless `isPolite` is set. */
export class SimulatedGuard implements Runner {
  readonly host: SimulatedHost;
  readonly supervisor: Supervisor;
  readonly log: string[] = [];
  /** The value of the guarded key that the command runs with; undefined while it is stopped. */
  value: string | undefined = undefined;
  token: number | undefined = undefined;
  isPolite = false;
  outcome: GuardOutcome | undefined = undefined;
  readonly #time: SimulatedTime;
  readonly #escalation: SignalEscalation;
  #stopTimer: StopTimer | undefined = undefined;

  constructor(time: SimulatedTime, host: SimulatedHost, given: Partial<SupervisorOptions> = {}) {
    const options: SupervisorOptions = {
      key: KEY,
      isPrefix: false,
      conditions: [],
      method: "quorum",
      maxStaleMs: 2_000,
      stopMs: 1_000,
      name: "guard",
      registryPrefix: REGISTRY,
      restart: "on-fresh",
      onChange: "restart",
      ...given,
    };
    this.host = host;
    this.#time = time;
    this.#escalation = [
      { signal: "SIGTERM", atMs: 0 },
      { signal: "SIGKILL", atMs: options.stopMs },
    ];
    const events = { log: (line: string) => void this.log.push(line), fresh: () => undefined };
    this.supervisor = new Supervisor(host, options, this, events);
    void this.supervisor.outcome.then((outcome) => (this.outcome = outcome));
  }

  get stops(): string[] {
    return [...this.supervisor.stops.keys()];
  }

  start(permit: Permit): void {
    this.value = permit.snapshot.values.get(KEY)?.toString();
    this.token = permit.token;
    // The watchdog shares the guard's clock, and goes on while the guard is paused.
    const time = { clock: this.host.clock, timers: this.#time };
    this.#stopTimer = new StopTimer(time, this.#escalation, permit.expiresAtMs, (signal) => {
      if (signal === "SIGKILL" || this.isPolite) this.exit(137);
    });
  }

  exit(exitCode: number): void {
    const hasExpired = this.#stopTimer?.hasExpired === true;
    this.#stopTimer?.cancel();
    this.#stopTimer = undefined;
    this.value = undefined;
    this.host.timers.after(1, () => this.supervisor.exited(exitCode, hasExpired));
  }

  extend(permit: Permit, signal?: NodeJS.Signals): void {
    if (this.#stopTimer === undefined) return;
    this.#stopTimer.extend(permit.expiresAtMs);
    if (signal === undefined) return;
    this.value = permit.snapshot.values.get(KEY)?.toString();
    this.host.timers.after(1, () => this.supervisor.signalled());
  }

  stop(): void {
    this.#stopTimer?.stop();
  }

  forward(signal: number): void {
    this.log.push(`forwarded ${signal}`);
  }
}

export function startBeater(host: SimulatedHost, name: string, periodMs: number) {
  const abort = new AbortController();
  const log: string[] = [];
  let chains = 0;
  const newChainId = (): string => `${name}-${(chains += 1)}`;
  const options = { registryPrefix: REGISTRY, periodMs, name, newChainId };
  void writeHeartbeats(host, { ...options, log: (line) => log.push(line) }, abort.signal);
  return { log, stop: () => abort.abort() };
}
