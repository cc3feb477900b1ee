import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { type Logger, waitAtMost } from "#io";
import { IS_LINUX } from "#native";
import { holdingTimers } from "../system/timers.ts";

/** File descriptors reserved for files, threads, listeners and connections to other members. */
const DESCRIPTORS_RESERVED = 80;
/** At the connection limit, this many more connections may wait unread. The rest are closed. */
const WAITING_MAX = 64;
/** Minimum interval between log lines about rejected connections. */
const WARN_INTERVAL_MS = 1_000;

/** The soft limit on open files, or Infinity if it is unknown. */
export function descriptorLimit(): number {
  if (!IS_LINUX) return Number.POSITIVE_INFINITY;
  try {
    const limits = readFileSync("/proc/self/limits", "latin1");
    const soft = /^Max open files\s+(\d+)/m.exec(limits)?.[1];
    return soft === undefined ? Number.POSITIVE_INFINITY : Number(soft);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** Connection limits for one kind of listener. A waiting connection uses a descriptor too. */
export interface ConnectionShare {
  readonly open: number;
  readonly waiting: number;
}

export type ConnectionShares = Readonly<Record<"clients" | "peers" | "metrics", ConnectionShare>>;

/**
 * Divides the process's open file limit among the kinds of listener, so that none of them can use
 * up the descriptors that other listeners or the store need.
 */
export function connectionsMaxOf(limit: number): ConnectionShares {
  const peers = shareOf(Math.min(1_024, Math.max(32, Math.floor(limit / 16))));
  const metrics = shareOf(Math.min(256, Math.max(8, Math.floor(limit / 64))));
  const taken = DESCRIPTORS_RESERVED + peers.open + peers.waiting + metrics.open + metrics.waiting;
  const left = Math.max(20, limit - taken);
  const waiting = Math.min(WAITING_MAX, Math.floor(left / 5));
  return { clients: { open: left - waiting, waiting }, peers, metrics };
}

function shareOf(open: number): ConnectionShare {
  return { open, waiting: Math.floor(open / 4) };
}

/**
 * Decides whether to accept a connection. Returns undefined to reject it, and otherwise a function
 * to call when the connection has closed.
 */
export type ConnectionAdmission = (
  socket: Pick<Socket, "remoteAddress" | "remotePort">,
) => (() => void) | undefined;

/**
 * Limits the number of open connections across all listeners of one kind (FR-07).
 *
 * Node cannot stop accepting without closing the listener. At the limit, a few more sockets are
 * therefore kept paused and unread, which to a client looks like waiting in the kernel's accept
 * queue. Any further sockets are closed.
 */
export class ConnectionGate {
  readonly connectionsMax: number;
  /** Number of rejected connections. */
  refused = 0;
  /** A further check of each connection that is within the limit. It logs its own rejections. */
  admission: ConnectionAdmission = () => () => undefined;
  readonly #open = new Set<Socket>();
  #onEmpty: (() => void) | undefined;
  #waiting: { socket: Socket; admit: (socket: Socket) => void }[] = [];
  readonly #waitingMax: number;
  readonly #logger: Logger | undefined;
  #refusedLogged = 0;
  #isQuiet = false;

  constructor(connectionsMax: number, logger?: Logger, waitingMax = WAITING_MAX) {
    this.#waitingMax = waitingMax;
    this.connectionsMax = connectionsMax;
    this.#logger = logger;
  }

  get openCount(): number {
    return this.#open.size;
  }

  arrived(socket: Socket, admit: (socket: Socket) => void): void {
    if (this.#open.size < this.connectionsMax) {
      this.#admit(socket, admit);
    } else if (this.#waiting.length < this.#waitingMax) {
      socket.on("error", ignore);
      this.#waiting.push({ socket, admit });
    } else {
      this.refused += 1;
      this.#logRejections(socket.remoteAddress);
      socket.destroy();
    }
  }

  /** Logs the first rejection at once, and then one summary per second. */
  #logRejections(address: string | undefined): void {
    if (this.#isQuiet || this.refused === this.#refusedLogged) return;
    this.#logger?.warn(
      "rejected connections: too many are open; raise the open file limit (ulimit -n)",
      {
        count: this.refused - this.#refusedLogged,
        "connections-max": this.connectionsMax,
        "remote-addr": address,
      },
    );
    this.#refusedLogged = this.refused;
    this.#isQuiet = true;
    const end = (): void => {
      this.#isQuiet = false;
      this.#logRejections(address);
    };
    setTimeout(end, WARN_INTERVAL_MS).unref();
  }

  #admit(socket: Socket, admit: (socket: Socket) => void): void {
    const release = this.admission(socket);
    if (release === undefined) {
      this.refused += 1;
      this.#refusedLogged += 1;
      socket.destroy();
      return;
    }
    this.#open.add(socket);
    socket.once("close", () => {
      release();
      this.#open.delete(socket);
      this.#next();
      if (this.#open.size === 0) this.#onEmpty?.();
    });
    admit(socket);
  }

  #next(): void {
    while (this.#open.size < this.connectionsMax) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      next.socket.off("error", ignore);
      if (!next.socket.destroyed) this.#admit(next.socket, next.admit);
    }
  }

  /** Settles when no connection is open, or after `limitMs`. */
  async emptied(limitMs: number): Promise<void> {
    if (this.#open.size === 0) return;
    const empty = new Promise<void>((resolve) => (this.#onEmpty = resolve));
    await waitAtMost(holdingTimers, limitMs, empty);
  }

  /** Closes every connection at once, the waiting ones too. */
  destroyAll(): void {
    for (const { socket } of this.#waiting.splice(0)) socket.destroy();
    for (const socket of this.#open) socket.destroy();
  }
}

/**
 * The error handler of a waiting socket. A socket that fails is destroyed, and is skipped when its
 * turn comes.
 */
function ignore(): void {}
