/**
 * Finds out whether the host that wrote a lease is still running. This is needed because a clone,
 * or a second host behind the same NAT address, could mistake that lease for its own.
 *
 * The check marks the lease as restored, which changes no route, and waits. If the owner's agent is
 * running, whatever its release, it confirms the lease by writing it again.
 */
import { formatRestored, type SubnetLease } from "#subnet-store";
import type { Ports } from "./ports.ts";
import type { SubnetRegistry } from "./registry.ts";

/** How long the owner has to confirm its lease, while the store is reachable and intact. */
const CONFIRM_MS = 5_000;

export type OwnerState = "running" | "gone" | "unknown";

interface Check {
  readonly record: string;
  markedMs?: number;
  isRunning?: boolean;
  /** The mod revision of a lease whose owner did not confirm it in time. */
  abandonedRevision?: number;
}

function recordOf({ key, publicIp, sinceMs }: SubnetLease): string {
  return `${key} ${publicIp} ${sinceMs}`;
}

export class OwnerCheck {
  readonly #ports: Ports;
  readonly #registry: SubnetRegistry;
  #check: Check | undefined;

  constructor(ports: Ports, registry: SubnetRegistry) {
    this.#ports = ports;
    this.#registry = registry;
  }

  stateOf(lease: SubnetLease): OwnerState {
    const check = this.#check;
    if (check?.record !== recordOf(lease)) return "unknown";
    if (check.isRunning === true) return "running";
    return check.abandonedRevision === lease.modRevision ? "gone" : "unknown";
  }

  forget(): void {
    this.#check = undefined;
  }

  /**
   * Advances the check; call it until `stateOf` has a result. With `asksNetwork`, a ping reply from
   * the lease's address counts as a running owner, which protects a host whose agent is stopped.
   */
  async advance(lease: SubnetLease, asksNetwork: boolean): Promise<void> {
    const { clock, log, datagrams } = this.#ports;
    const registry = this.#registry;
    const { key, modRevision, leaseId, publicIp } = lease;
    if (this.#check?.record !== recordOf(lease)) {
      log.info(`checking whether another running host at ${publicIp} holds ${lease.v4.text}`);
      const isRunning = asksNetwork && (await datagrams.isHostUp(publicIp));
      this.#check = { record: recordOf(lease), isRunning };
      return;
    }
    const check = this.#check;
    if (check.markedMs === undefined) {
      const puts = [{ key, value: formatRestored(lease), leaseId }];
      const mark = { conditions: [{ key, modRevision }], puts };
      if (lease.isRestored || (await registry.commit([mark]))) check.markedMs = clock.monotonicMs();
    } else if (!lease.isRestored) check.isRunning = true;
    else if (registry.settledMs >= Math.max(check.markedMs, registry.listedMs) + CONFIRM_MS) {
      check.abandonedRevision = modRevision;
    }
  }
}
