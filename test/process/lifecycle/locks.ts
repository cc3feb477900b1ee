/** Two clients that take turns at a lock, which is held by a lease that they renew. */
import { setTimeout as sleep } from "node:timers/promises";
import { errorText } from "#base";
import type { Client } from "#client";
import type { Problem } from "../../support/model/history.ts";

const CONTENDERS = 2;
const TTL_SECONDS = 8;
/** Longer than a third of the TTL, so that the lease is renewed meanwhile. */
const HOLD_MS = 3_000;

export class Locks {
  readonly problems: Problem[] = [];
  /** When the last turn began that ended without losing the lock. */
  lastTurnMs = -Infinity;
  lastError = "none";
  readonly #holders = new Set<AbortSignal>();
  #token = -Infinity;
  #rest = new AbortController();
  #contending: Promise<void>[] = [];

  start(connect: () => Client): void {
    if (this.#contending.length > 0) return;
    const { signal } = (this.#rest = new AbortController());
    this.#contending = Array.from({ length: CONTENDERS }, () => this.#contend(connect(), signal));
  }

  /** Gives the holder a moment to release the lock. Without a cluster, its lease is left behind. */
  async stop(): Promise<void> {
    this.#rest.abort();
    await Promise.all(this.#contending.splice(0));
  }

  async #contend(client: Client, rest: AbortSignal): Promise<void> {
    rest.addEventListener("abort", () => void sleep(1_000).then(() => client.close()));
    while (!rest.aborted) {
      const options = { ttlSeconds: TTL_SECONDS, signal: rest };
      try {
        this.lastTurnMs = await client.withLock("/lock", (held) => this.#hold(held, rest), options);
      } catch (error) {
        this.lastError = errorText(error);
        await sleep(500);
      }
    }
  }

  async #hold({ signal, token }: { signal: AbortSignal; token: number }, rest: AbortSignal) {
    const sinceMs = performance.now();
    if (signal.aborted) return sinceMs;
    if ([...this.#holders].some((other) => !other.aborted)) {
      this.problems.push({ check: "a lock has one holder", text: `token ${token} has a rival` });
    }
    if (token <= this.#token) {
      this.problems.push({ check: "a lock's token grows", text: `${token} after ${this.#token}` });
    }
    this.#token = token;
    this.#holders.add(signal);
    while (performance.now() - sinceMs < HOLD_MS && !rest.aborted) await sleep(100);
    this.#holders.delete(signal);
    return sinceMs;
  }
}
