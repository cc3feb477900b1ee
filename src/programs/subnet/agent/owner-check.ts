/**
 * Finds out whether the host that wrote a subnet lease is still running. Without this check, a
 * clone of that host, or a second host behind the same NAT address, could mistake the lease for its
 * own.
 *
 * The check sets the "restored" flag in the lease record, which changes no route, and waits. An
 * agent of any release reacts to this flag on its own lease by writing the lease again without it.
 * If the flag disappears, the owner is running.
 */
import { formatRestored, type SubnetLease } from "#subnet-store";
import type { Ports } from "./ports.ts";
import type { SubnetRegistry } from "./registry.ts";

/**
 * How long the owner has to confirm its lease by writing it again. The wait starts over if the
 * connection to the store is lost.
 */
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
   * Runs the next step of the check. Call it until `stateOf` no longer returns "unknown". If
   * `asksNetwork` is set, the lease's address is pinged first, and a reply means that the owner is
   * running. This protects the subnet of a host that is up but whose agent is stopped.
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
