/** The job of `lock`: its command, and every process that descends from it. */
import { addAbortListener } from "node:events";
import { constants } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import type { ChildEnd, CliIo } from "#cli";
import {
  becomeSubreaper,
  IS_LINUX,
  liveTreesOf,
  ownChildren,
  reapChild,
  send,
  signalTogether,
} from "#host/supervision";
import { KILL_MS, type LockDeadline } from "./lock-deadline.ts";
import { isJobControl, onOtherSignals } from "./other-signals.ts";
import { TerminalWitness } from "./terminal-witness.ts";

const END_POLL_MS = 50;
/** How often to look for new processes where orphans cannot be adopted. */
const SAMPLE_MS = 1_000;
/** Like SIGINT and SIGTERM, these interrupt the whole job. */
const OTHER_INTERRUPTS = ["SIGHUP", "SIGQUIT"] as const;

/**
 * Runs the command, and resolves with its end. After an interrupt, or once `stop` is aborted,
 * it resolves only when no process of the job is left. What a normal exit leaves keeps running.
 */
export async function runJob(
  io: CliIo,
  command: readonly string[],
  env: Readonly<Record<string, string>>,
  { stop, kill }: LockDeadline,
): Promise<ChildEnd> {
  const cleanup = new DisposableStack();
  const witness = cleanup.use(new TerminalWitness());
  let interruptedBy: NodeJS.Signals | undefined;
  const onSignal = (signal: NodeJS.Signals): void => {
    interruptedBy ??= signal;
    if (signal !== "SIGINT" && signal !== "SIGQUIT") return job.signal(signal);
    // A terminal sends these two to the job itself, and a second one often means "do not clean up".
    job.processes();
    void witness.hasGot(signal).then((isFromTerminal) => isFromTerminal || job.signal(signal));
  };
  cleanup.defer(io.onInterrupt(onSignal));
  const onOther = (signal: number): void => {
    const interrupt = OTHER_INTERRUPTS.find((name) => constants.signals[name] === signal);
    if (interrupt === undefined) job.forward(signal);
    else onSignal(interrupt);
  };
  if (io.ownsProcess === true) cleanup.use(onOtherSignals(onOther));
  // Start only now, so that no signal finds a job without a handler.
  const job = cleanup.use(new Job(io, command, env, witness.pids));
  cleanup.use(addAbortListener(stop, () => job.end()));
  cleanup.use(addAbortListener(kill, () => job.kill()));

  try {
    const result = await job.ended;
    if (interruptedBy !== undefined || stop.aborted || result.isSignaled === true) {
      job.end();
      while (job.processes().length > 0) await delay(END_POLL_MS);
    }
    if (interruptedBy === undefined || result.error !== undefined) return result;
    // A shell exits with 0 if only an earlier command of its script was killed.
    const exitCode = 128 + constants.signals[interruptedBy];
    return { exitCode, error: `the command was interrupted by ${interruptedBy}` };
  } finally {
    cleanup.dispose();
  }
}

class Job {
  readonly ended: Promise<ChildEnd>;
  readonly #cleanup = new DisposableStack();
  /** The children of this process that are part of the job. */
  readonly #children: () => number[];
  /** The command's own process, until it has ended. */
  #command: number | undefined;
  #known: number[];
  #isTerminated = false;
  #isEnding = false;

  constructor(
    io: CliIo,
    command: readonly string[],
    env: Readonly<Record<string, string>>,
    helpers: ReadonlySet<number>,
  ) {
    const adopts = IS_LINUX && io.ownsProcess === true;
    const unrelated = adopts ? ownChildren() : [];
    if (adopts) becomeSubreaper();
    const { pid, ended } = io.start(command, env);
    this.#command = pid;
    this.ended = ended.finally(() => (this.#command = undefined));
    this.#known = pid === undefined ? [] : [pid];
    this.#children = () =>
      adopts ? ownChildren().filter((one) => !unrelated.includes(one) && !helpers.has(one)) : [];
    if (!adopts) {
      this.#every(SAMPLE_MS, () => this.processes());
      return;
    }
    // Node reaps only the child that it started.
    const reap = (): void => {
      for (const orphan of this.#children()) if (orphan !== pid) reapChild(orphan);
    };
    process.on("SIGCHLD", reap);
    this.#cleanup.defer(() => process.off("SIGCHLD", reap));
  }

  /** The processes that still run. They are remembered, so that they are found as orphans too. */
  processes(): number[] {
    const find = (): number[] => liveTreesOf([...this.#known, ...this.#children()]);
    const found = find();
    // Look twice, since a process may fork and exit during one pass.
    this.#known = found.length > 0 ? found : find();
    return this.#known;
  }

  signal(signal: NodeJS.Signals): void {
    this.#isTerminated ||= signal === "SIGTERM";
    signalTogether(this.processes(), signal);
  }

  /** Only the command gets a signal such as SIGUSR2, which would kill children that it needs. */
  forward(signal: number): void {
    const pids = this.processes();
    for (const pid of pids) if (pid === this.#command || isJobControl(signal)) send(pid, signal);
  }

  /** Sends SIGTERM unless the job has had it, and SIGKILL later. */
  end(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    if (!this.#isTerminated) this.signal("SIGTERM");
    const killing = setTimeout(() => this.kill(), KILL_MS);
    this.#cleanup.defer(() => clearTimeout(killing));
  }

  kill(): void {
    this.signal("SIGKILL");
    // Repeat it, since a process may fork just before it is killed.
    this.#every(END_POLL_MS, () => this.signal("SIGKILL"));
  }

  [Symbol.dispose](): void {
    this.#cleanup.dispose();
  }

  #every(periodMs: number, run: () => void): void {
    const timer = setInterval(run, periodMs);
    this.#cleanup.defer(() => clearInterval(timer));
  }
}
