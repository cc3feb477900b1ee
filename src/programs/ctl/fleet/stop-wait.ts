/**
 * A removed member still holds requests, until it has stopped and sent their clients to the other
 * members. They would fail if its host were switched off, so a command must not return before that.
 */
import type { FleetStatus } from "#fleet";

/** A stop takes 3 s at most. A host that waits longer has another reason, such as a bad disk. */
const STOP_MS_MAX = 5_000;

export class StopWait {
  #endMs: number | undefined;

  /** Call it once the removals are done. A host is "waiting" from then until it is a standby. */
  isOver(hosts: FleetStatus["hosts"], nowMs: number): boolean {
    this.#endMs ??= nowMs + STOP_MS_MAX;
    return nowMs >= this.#endMs || hosts.every(({ role }) => role !== "waiting");
  }
}
