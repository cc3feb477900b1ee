import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { Connection, ConnectionEvents, PeerInfo } from "#io";
import { systemTimers } from "../system/timers.ts";

/**
 * The timeout for closing a connection. While data is still unsent, the connection may be idle for
 * this long. Once everything is sent, it waits at most this long for the peer to close.
 */
const LINGER_MS = 10_000;
/** Once everything is sent, close after this much idle time without waiting for the peer's FIN. */
const LAST_SILENCE_MS = 1_000;

const IPV4_IN_IPV6 = "::ffff:";

const NOT_OWNED: ConnectionEvents = { onData() {}, onDrain() {}, onClose() {} };

/** Caches each socket's PeerInfo. Reading a certificate costs more than a small request. */
const peers = new WeakMap<Socket, PeerInfo>();

/** Who is at the other end of a connected socket (and, with TLS, after the handshake). */
export function peerOf(socket: Socket): PeerInfo {
  let peer = peers.get(socket);
  if (peer === undefined) peers.set(socket, (peer = readPeer(socket)));
  return peer;
}

/** Whether the socket uses TLS. It avoids `instanceof`, which would require loading node:tls. */
function isTlsSocket(socket: Socket): socket is TLSSocket {
  return (socket as TLSSocket).encrypted === true;
}

function readPeer(socket: Socket): PeerInfo {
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
 * Implements `Connection` on a plain or TLS socket. Each `write` is one write to the kernel, and
 * received chunks are never overwritten.
 */
export class SocketConnection implements Connection {
  readonly peer: PeerInfo;
  readonly releasesWrittenBytes = true;
  events: ConnectionEvents = NOT_OWNED;
  readonly #socket: Socket;
  readonly #isDialled: boolean;
  #error: Error | undefined;
  #isPausedByOwner = false;

  /**
   * `isDialled` is true if this side opened the connection. `end` then does not wait for the peer
   * to close, because a client expects no more responses by the time it calls `end`.
   */
  constructor(socket: Socket, isDialled = false) {
    this.#socket = socket;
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
    socket.on("data", (chunk: Buffer) => this.events.onData(chunk));
    if (!socket.destroyed && !this.#isPausedByOwner) socket.resume();
  }

  write(bytes: Uint8Array): boolean {
    return this.#socket.writable && this.#socket.write(bytes);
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
    // Keep reading until the peer closes too. Data for a closed socket triggers a reset, which
    // makes the peer lose what is still in flight.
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

  /**
   * Destroys a closing connection once it is idle for LINGER_MS, in case the peer stops reading.
   */
  #linger(): void {
    this.#socket.setTimeout(LINGER_MS, () => this.#socket.destroy());
  }
}
