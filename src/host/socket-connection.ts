import type { Socket } from "node:net";
import type { Connection, ConnectionEvents, PeerInfo } from "../io/index.ts";
import { DirectWriter, isTlsSocket, readDirectly } from "./direct-socket.ts";
import { systemTimers } from "./timers.ts";

/**
 * A connection that is being closed may be silent for so long with bytes to hand over, and may be
 * talked to for so long when it has handed over all.
 */
const LINGER_MS = 10_000;
/** All is handed over and the peer says nothing for so long: it need not close its side first. */
const LAST_SILENCE_MS = 1_000;

const IPV4_IN_IPV6 = "::ffff:";

const NOT_OWNED: ConnectionEvents = { onData() {}, onDrain() {}, onClose() {} };

/** Who is at the other end of a connected socket (and, with TLS, after the handshake). */
export function peerOf(socket: Socket): PeerInfo {
  const isTls = isTlsSocket(socket);
  let address = socket.remoteAddress ?? "";
  if (address.startsWith(IPV4_IN_IPV6)) address = address.slice(IPV4_IN_IPV6.length);
  if (address.includes(":")) address = `[${address}]`;
  address = address === "" ? "unix" : `${address}:${socket.remotePort ?? 0}`;
  if (!isTls || !socket.authorized) return { address, isTls };
  const name = socket.getPeerCertificate().subject?.CN as string | string[] | undefined;
  const commonName = Array.isArray(name) ? name.at(-1) : name;
  return { address, isTls, certificateCommonName: commonName ?? "" };
}

/**
 * A socket, plain or TLS, as io/Connection. One `write` is one write to the kernel; what is read
 * is never written to again.
 */
export class SocketConnection implements Connection {
  readonly peer: PeerInfo;
  readonly releasesWrittenBytes = true;
  events: ConnectionEvents = NOT_OWNED;
  readonly #socket: Socket;
  readonly #writer: DirectWriter;
  readonly #isDialled: boolean;
  #error: Error | undefined;
  #isPausedByOwner = false;

  /** `isDialled`: by us, who have all answers when we end it. */
  constructor(socket: Socket, isDialled = false) {
    this.#socket = socket;
    this.#writer = new DirectWriter(socket);
    this.#isDialled = isDialled;
    this.peer = peerOf(socket);
    socket.on("error", (error: Error) => {
      this.#error = error;
    });
  }

  /** Begins to read; `first` are bytes that were read already. Call once, with `events` set. */
  start(first?: Buffer): void {
    const socket = this.#socket;
    socket.on("close", () => {
      const events = this.events;
      this.events = NOT_OWNED;
      events.onClose(this.#error);
    });
    socket.on("drain", () => this.events.onDrain());
    socket.on("end", () => {
      this.#linger();
      socket.end();
    });
    if (first !== undefined) this.events.onData(first);
    readDirectly(socket, (chunk) => this.events.onData(chunk));
    if (!socket.destroyed && !this.#isPausedByOwner) socket.resume();
  }

  write(bytes: Uint8Array): boolean {
    return this.#writer.write(bytes);
  }

  get bufferedBytes(): number {
    return this.#socket.writableLength;
  }

  pause(): void {
    this.#isPausedByOwner = true;
    this.#socket.pause();
  }

  resume(): void {
    this.#isPausedByOwner = false;
    this.#socket.resume();
  }

  end(): void {
    const socket = this.#socket;
    this.#linger();
    if (this.#isDialled) return socket.destroySoon();
    // Read until the peer closes too: what comes to a closed socket is answered with a reset, and
    // that takes from the peer what is still on its way.
    socket.end(() => {
      socket.setTimeout(LAST_SILENCE_MS);
      const limit = systemTimers.after(LINGER_MS, () => socket.destroy());
      socket.once("close", () => limit.cancel());
    });
    socket.resume();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  /** A peer that takes nothing more must not keep a closing connection alive. */
  #linger(): void {
    this.#socket.setTimeout(LINGER_MS, () => this.#socket.destroy());
  }
}
