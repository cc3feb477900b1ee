/**
 * Runs requests that only the leader can answer: locally if this member leads, otherwise over the
 * network. Retries until there is an answer or the request times out (LE-04).
 */
import { EtcdError, errors } from "#errors";
import { NONE } from "#raft";
import type { Timers } from "#io";
import { hasGone } from "#scheduler";
import { FORWARD_RETRY_MS, FORWARDED_REQUESTS_MAX } from "../common/limits.ts";
import type { Waiter } from "../common/types.ts";

export interface LeaderForwarderOptions {
  readonly id: bigint;
  readonly timers: Timers;
  readonly nowMs: () => number;
  readonly timeoutMs: number;
  /** The leader's ID, or 0n if none is known. */
  readonly leader: () => bigint;
  readonly isStopped: () => boolean;
}

export interface LeaderRequest<T> {
  /** Answers locally. Returns false if this member is not the leader, or is not ready yet. */
  here(waiter: Waiter<T>): boolean;
  there(leader: bigint): Promise<T>;
  /** The request is safe to run twice, so it is resent as soon as the leader changes. */
  readonly isRepeatable?: boolean;
}

interface Sent {
  readonly leader: bigint;
  readonly deadlineMs: number;
  readonly retry: () => void;
}

export class LeaderForwarder {
  readonly #options: LeaderForwarderOptions;
  #open = 0;
  /** The repeatable requests that await a response, each with the leader that it was sent to. */
  readonly #repeatable = new Set<Sent>();

  constructor(options: LeaderForwarderOptions) {
    this.#options = options;
  }

  /** Runs `request` on the leader, retrying errors that are caused by a change of leader. */
  ask<T>(request: LeaderRequest<T>, waiter: Waiter<T>): void {
    if (this.#open >= FORWARDED_REQUESTS_MAX) return waiter.refused(errors.TooManyRequests);
    this.#open += 1;
    const deadlineMs = this.#options.nowMs() + this.#options.timeoutMs;
    const answer: Waiter<T> = {
      call: waiter.call,
      done: (result) => {
        this.#open -= 1;
        waiter.done(result);
      },
      refused: (error) => {
        const final = isAboutLeadership(error) ? this.#end(deadlineMs) : error;
        if (final === undefined) {
          this.#options.timers.after(FORWARD_RETRY_MS, () =>
            this.#attempt(request, answer, deadlineMs),
          );
          return;
        }
        this.#open -= 1;
        waiter.refused(final);
      },
    };
    this.#attempt(request, answer, deadlineMs);
  }

  #attempt<T>(request: LeaderRequest<T>, answer: Waiter<T>, deadlineMs: number): void {
    if (this.#options.isStopped()) return answer.refused(errors.Stopped);
    if (hasGone(answer.call, this.#options.nowMs())) return answer.refused(errors.DeadlineExceeded);
    if (request.here(answer)) return;
    const leader = this.#options.leader();
    if (leader === NONE || leader === this.#options.id) return answer.refused(errors.NoLeader);
    const sent = { leader, deadlineMs, retry: () => answer.refused(errors.NotLeader) };
    if (request.isRepeatable) this.#repeatable.add(sent);
    const isAwaited = (): boolean => !request.isRepeatable || this.#repeatable.delete(sent);
    request.there(leader).then(
      (result) => {
        if (isAwaited()) answer.done(result);
      },
      (error: unknown) => {
        if (isAwaited()) answer.refused(error instanceof EtcdError ? error : errors.NoLeader);
      },
    );
  }

  leaderChanged(): void {
    const leader = this.#options.leader();
    if (leader === NONE) return;
    for (const sent of this.#repeatable) {
      if (sent.leader === leader) continue;
      this.#repeatable.delete(sent);
      sent.retry();
    }
  }

  /**
   * Fails repeatable requests, such as lease renewals, that the leader has not answered by their
   * deadline. The client can then still try another member in time. Past the deadline, `retry`
   * reports a timeout instead of resending.
   */
  tick(nowMs: number): void {
    for (const sent of this.#repeatable) {
      if (sent.deadlineMs <= nowMs && this.#repeatable.delete(sent)) sent.retry();
    }
  }

  /** The error that ends the retries, or undefined to retry. */
  #end(deadlineMs: number): EtcdError | undefined {
    if (this.#options.isStopped()) return errors.Stopped;
    return this.#options.nowMs() + FORWARD_RETRY_MS > deadlineMs ? errors.Timeout : undefined;
  }
}

function isAboutLeadership(error: EtcdError): boolean {
  return (
    error === errors.NotPrimaryLessor ||
    error === errors.NotLeader ||
    error === errors.NoLeader ||
    error === errors.TimeoutWaitAppliedIndex
  );
}
