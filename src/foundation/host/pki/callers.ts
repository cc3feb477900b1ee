/** Tracks the certificates used by a port's open and recent connections. */
import type { Socket } from "node:net";
import type { Holder } from "./authority.ts";

/**
 * How many certificates from `holdfast pki client` are remembered after their clients have
 * disconnected. The oldest is dropped first.
 */
export const RECENT_MAX = 1_000;

/** A certificate's holder, with statistics about its connections. */
export interface Caller extends Holder {
  /** The address that the holder last connected from. */
  readonly address: string;
  readonly connections: number;
  /** The time since the holder last connected. */
  readonly idleMs: number;
}

interface Use {
  readonly holder: Holder;
  readonly address: string;
  readonly atMs: number;
}

export class Callers {
  /** The certificate in use on each open connection. The port's connection limit bounds it. */
  readonly #open = new Map<Socket, Use>();
  /** The last use of each issued certificate, by serial number, oldest first. */
  readonly #recent = new Map<string, Use>();

  add(socket: Socket, holder: Holder, atMs: number): void {
    if (socket.destroyed) return;
    const use = { holder, address: socket.remoteAddress?.replace(/^::ffff:/, "") ?? "unix", atMs };
    this.#open.set(socket, use);
    socket.once("close", () => this.#open.delete(socket));
    if (!holder.isIssued) return;
    this.#recent.delete(holder.serial);
    this.#recent.set(holder.serial, use);
    if (this.#recent.size > RECENT_MAX) {
      this.#recent.delete(this.#recent.keys().next().value as string);
    }
  }

  /**
   * Disconnects and forgets each certificate holder for which `refusalOf` returns a reason. Returns
   * the number of closed connections for each reason.
   */
  end(refusalOf: (holder: Holder) => string | undefined): Map<string, number> {
    const ended = new Map<string, number>();
    for (const [socket, { holder }] of this.#open) {
      const reason = refusalOf(holder);
      if (reason === undefined) continue;
      ended.set(reason, (ended.get(reason) ?? 0) + 1);
      this.#open.delete(socket);
      socket.destroy();
    }
    for (const [serial, { holder }] of this.#recent) {
      if (refusalOf(holder) !== undefined) this.#recent.delete(serial);
    }
    return ended;
  }

  list(nowMs: number): Caller[] {
    const callers = new Map<string, Caller>();
    const note = ({ holder, address, atMs }: Use, open: number): void => {
      const connections = (callers.get(holder.serial)?.connections ?? 0) + open;
      const idleMs = Math.max(0, nowMs - atMs);
      callers.set(holder.serial, { ...holder, address, connections, idleMs });
    };
    for (const use of this.#open.values()) note(use, 1);
    for (const use of this.#recent.values()) note(use, 0);
    return [...callers.values()];
  }
}
