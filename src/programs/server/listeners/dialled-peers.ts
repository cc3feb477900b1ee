/**
 * Tracks which peers accept the cluster secret during --tls-transition, based on the outcome of
 * this host's connections to them.
 */
import { peerAddressOf } from "#base";
import type { HttpClient, Timer, Timers } from "#io";

const RECHECK_MS = 5_000;

export class DialledPeers {
  /**
   * For each peer address, whether the last connection used the cluster secret. An address at which
   * nothing listens has no entry.
   */
  readonly outcomes = new Map<string, boolean>();
  readonly #withoutSecret = new Set<string>();

  readonly record = (url: string, hasSecret: boolean | undefined): void => {
    if (hasSecret === undefined) this.outcomes.delete(peerAddressOf(url));
    else this.outcomes.set(peerAddressOf(url), hasSecret);
    if (hasSecret === false) this.#withoutSecret.add(url);
    else this.#withoutSecret.delete(url);
  };

  /**
   * Periodically redials the peers that seem to lack the secret. Their handshake may merely have
   * timed out, and a member with open Raft streams would otherwise never try again.
   */
  recheck(http: HttpClient, timers: Pick<Timers, "every">): Timer {
    return timers.every(RECHECK_MS, () => {
      // Only the connection matters, and `http` reports its outcome to `record`.
      for (const url of this.#withoutSecret) void probePeer(url, http, RECHECK_MS);
    });
  }
}

/**
 * Sends a request to a peer on a new connection. Resolves with the error, or with undefined after
 * any response.
 */
export function probePeer(url: string, http: HttpClient, timeoutMs: number): Promise<unknown> {
  const timeouts = { connectTimeoutMs: timeoutMs, answerTimeoutMs: timeoutMs };
  return http
    .request({ method: "GET", url, target: "/version", headers: {}, isAlone: true, ...timeouts })
    .then(
      ({ body }) => void body.destroy(),
      (error: unknown) => error,
    );
}
