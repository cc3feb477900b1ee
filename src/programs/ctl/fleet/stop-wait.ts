/**
 * Waits for removed members to stop. Until a removed member has stopped and redirected its clients,
 * it still has requests in flight. They would fail if the operator switched the host off, so `fleet
 * drain` and `fleet resize` must not return earlier.
 */
import type { FleetStatus } from "#fleet";

/**
 * How long to wait for removed members to stop, which takes at most 3 s. A host whose role is still
 * "waiting" after this time has some other fault, such as a bad disk.
 */
const STOP_MS_MAX = 5_000;

export class StopWait {
  #endMs: number | undefined;

  /**
   * Whether the wait is over. Call it only after the members have been removed. A host has the role
   * "waiting" from its member's removal until it becomes a standby.
   */
  isOver(hosts: FleetStatus["hosts"], nowMs: number): boolean {
    this.#endMs ??= nowMs + STOP_MS_MAX;
    return nowMs >= this.#endMs || hosts.every(({ role }) => role !== "waiting");
  }
}
