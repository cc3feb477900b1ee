/**
 * Which peers accept the cluster secret, as seen by outgoing connections during --tls-transition.
 */
import { peerAddressOf } from "#base";
import type { HttpClient, Timer, Timers } from "#io";

const RECHECK_MS = 5_000;

export class DialledPeers {
  /** By address: whether the last connection used the secret. Absent while nothing listens. */
  readonly outcomes = new Map<string, boolean>();
  readonly #withoutSecret = new Set<string>();

  readonly record = (url: string, hasSecret: boolean | undefined): void => {
    if (hasSecret === undefined) this.outcomes.delete(peerAddressOf(url));
    else this.outcomes.set(peerAddressOf(url), hasSecret);
    if (hasSecret === false) this.#withoutSecret.add(url);
    else this.#withoutSecret.delete(url);
  };

  /**
   * Keeps dialing the peers that seem to lack the secret. A handshake may only have timed out, and
   * a member whose streams are open makes no new connection by itself.
   */
  recheck(http: HttpClient, timers: Pick<Timers, "every">): Timer {
    return timers.every(RECHECK_MS, () => {
      // Only the connection matters, and `http` reports its outcome to `record`.
      for (const url of this.#withoutSecret) void probePeer(url, http, RECHECK_MS);
    });
  }
}

/** Uses a new connection. Resolves with the error, or with undefined after any response. */
export function probePeer(url: string, http: HttpClient, timeoutMs: number): Promise<unknown> {
  const timeouts = { connectTimeoutMs: timeoutMs, answerTimeoutMs: timeoutMs };
  return http
    .request({ method: "GET", url, target: "/version", headers: {}, isAlone: true, ...timeouts })
    .then(
      ({ body }) => void body.destroy(),
      (error: unknown) => error,
    );
}
