/** Writes audit records as JSON lines, rate-limits denials, and counts the lines that are lost. */
import { clip, type AuditLineFields } from "#feature";
import type { Clock, LineSink, Logger, Timer, Timers } from "#io";
import { counter, gauge, type MetricSource } from "#prometheus";
import { DenialBudget } from "./denial-budget.ts";

const TICK_MS = 1_000;
const DENIAL_PERIOD_MS = 60_000;
const KIB = 1024;
/** How long `problem` keeps reporting lost lines after the last line was lost. */
const LOSS_SHOWN_MS = 3_600_000;
/** An output that has not accepted a line for this long is reported as failing. */
const STALL_MS = 20_000;
const CLOSE_WAIT_MS = 1_000;
/** JSON allows these unescaped, but some tools take them for line breaks or terminal commands. */
const UNSAFE = /[\u007f-\u009f\u2028\u2029]/g;

export interface AuditLogOptions {
  readonly sink: LineSink;
  readonly memberName: string;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

export class AuditLog {
  readonly #options: AuditLogOptions;
  readonly #timers: readonly Timer[];
  /**
   * The rate limits for denial lines. Unauthenticated callers and users have separate budgets, so
   * that a flood of unauthenticated requests cannot keep users' denials out of the log.
   */
  readonly #strangers = new DenialBudget(8 * KIB, 32 * KIB);
  readonly #users = new DenialBudget(64 * KIB, 256 * KIB);
  #lines = 0;
  #lost = 0;
  #suppressed = 0;
  /**
   * The number of lost lines that have not yet been reported in the log, and when the loss began.
   */
  #gap: { count: number; readonly since: string } | undefined;
  #lostAtMs = Number.NEGATIVE_INFINITY;
  #loggedError: string | undefined;
  /**
   * Used to detect a stall: the output's byte count, and the last time at which the output had
   * either made progress or had nothing to write.
   */
  #progress: { readonly writtenBytes: number; readonly atMs: number };
  #isStalled = false;
  #stamp = { ms: Number.NaN, text: "" };

  constructor(options: AuditLogOptions) {
    this.#options = options;
    this.#progress = { writtenBytes: 0, atMs: options.clock.monotonicMs() };
    this.#timers = [
      options.timers.every(TICK_MS, () => this.#tick()),
      options.timers.every(DENIAL_PERIOD_MS, () => this.#summarizeDenials()),
    ];
    this.write({ operation: "AuditStart" });
  }

  /**
   * Writes one line with the fields of all `parts`, which must not share a field name. Returns the
   * line.
   */
  write(...parts: AuditLineFields[]): string {
    const line = this.#line(parts);
    if (this.#options.sink.write(this.#gapLine() + line)) {
      this.#gap = undefined;
      this.#lines += 1;
    } else {
      this.#lose();
    }
    return line;
  }

  /**
   * Writes a line unless the client has exceeded its rate limit. Used for events that any caller
   * can trigger, such as denials.
   */
  writeLimited(client: { name: string; isUser: boolean }, describe: () => AuditLineFields): void {
    const budget = client.isUser ? this.#users : this.#strangers;
    const write = (): number => Buffer.byteLength(this.write(describe()));
    if (!budget.spend(clip(client.name) ?? "", write)) this.#suppressed += 1;
  }

  /** Describes a current write failure, and any loss of lines in the last hour. */
  get problem(): string | undefined {
    const isRecent = this.#options.clock.monotonicMs() - this.#lostAtMs < LOSS_SHOWN_MS;
    const loss = isRecent ? `${this.#lost} lines were lost since the member started` : undefined;
    return [this.#failure, loss].filter(Boolean).join("; ") || undefined;
  }

  get rotationProblem(): string | undefined {
    return this.#options.sink.rotationError?.message;
  }

  /** The reason why lines cannot be written at present, or undefined if the output works. */
  get #failure(): string | undefined {
    const stall = `its output has been blocked for over ${STALL_MS / 1000} s`;
    return this.#options.sink.error?.message ?? (this.#isStalled ? stall : undefined);
  }

  metrics(): MetricSource[] {
    return [
      counter("holdfast_audit_lines_total", "Lines queued for the audit log.", () => this.#lines),
      counter(
        "holdfast_audit_lost_lines_total",
        "Audit lines dropped because the buffer was full.",
        () => this.#lost,
      ),
      counter(
        "holdfast_audit_suppressed_denials_total",
        "Denials that were counted but not logged, because of the rate limit.",
        () => this.#suppressed,
      ),
      gauge("holdfast_audit_failing", "1 if the audit log cannot be written or rotated.", () =>
        Number((this.#failure ?? this.rotationProblem) !== undefined),
      ),
    ];
  }

  async close(): Promise<void> {
    const { sink, logger } = this.#options;
    for (const timer of this.#timers) timer.cancel();
    this.#summarizeDenials();
    this.write({ operation: "AuditStop" });
    const unwritten = (await sink.close(CLOSE_WAIT_MS)) + (this.#gap?.count ?? 0);
    if (unwritten === 0) return;
    const error = sink.error?.message ?? "the output is too slow";
    logger.error("audit lines were lost at shutdown", { lines: unwritten, error });
  }

  #now(): string {
    const ms = Math.floor(this.#options.clock.wallMs());
    if (ms !== this.#stamp.ms) this.#stamp = { ms, text: new Date(ms).toISOString() };
    return this.#stamp.text;
  }

  /**
   * Builds one JSON line from `parts`. Each part is serialized separately, which is much faster
   * than merging the objects first.
   */
  #line(parts: readonly AuditLineFields[]): string {
    let json = `{"time":"${this.#now()}","member":${JSON.stringify(this.#options.memberName)}`;
    for (const part of parts) {
      const fields = JSON.stringify(part).slice(1, -1);
      if (fields !== "") json += `,${fields}`;
    }
    return `${json.replace(UNSAFE, escapeUnit)}}\n`;
  }

  #gapLine(): string {
    return this.#gap === undefined ? "" : this.#line([{ operation: "LinesLost" }, this.#gap]);
  }

  #lose(): void {
    const { clock, logger } = this.#options;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#lostAtMs >= DENIAL_PERIOD_MS) {
      logger.error("the audit log is losing lines; check its disk, or the reader of its output");
    }
    this.#lostAtMs = nowMs;
    this.#lost += 1;
    this.#gap ??= { count: 0, since: this.#now() };
    this.#gap.count += 1;
  }

  #tick(): void {
    const { sink, clock, logger } = this.#options;
    const { writtenBytes, pendingBytes } = sink;
    if (pendingBytes === 0 || writtenBytes !== this.#progress.writtenBytes) {
      this.#progress = { writtenBytes, atMs: clock.monotonicMs() };
    }
    this.#isStalled = clock.monotonicMs() - this.#progress.atMs > STALL_MS;
    const error = this.#failure;
    if (error !== this.#loggedError) {
      if (error === undefined) logger.info("the audit log is being written again");
      else logger.error("cannot write the audit log; retrying", { error });
      this.#loggedError = error;
    }
    if (this.#gap !== undefined && error === undefined && sink.write(this.#gapLine())) {
      this.#gap = undefined;
    }
  }

  #summarizeDenials(): void {
    for (const budget of [this.#strangers, this.#users]) {
      const summary = budget.reset();
      const authenticated = budget === this.#users;
      if (summary) this.write({ operation: "DenialsSuppressed", authenticated, ...summary });
    }
  }
}

function escapeUnit(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
