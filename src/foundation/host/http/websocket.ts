/** Implements `HttpChannel` for WebSockets with the `ws` package. Loaded on first use. */
import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { type WebSocket, WebSocketServer } from "ws";
import type { HttpChannel } from "#io";

/** Bytes that may wait for a client before `write` asks the sender to stop. */
const BUFFERED_BYTES_HIGH = 64 * 1024;
const CLOSE_NORMAL = 1000;

export interface Upgrade {
  readonly request: IncomingMessage;
  readonly socket: Duplex;
  readonly head: Buffer;
}

/** Completes the handshake, or rejects a malformed one with status 400 and never calls `open`. */
export function acceptWebSocket(
  { request, socket, head }: Upgrade,
  messageBytesMax: number,
  open: (channel: HttpChannel) => void,
): void {
  const server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    maxPayload: messageBytesMax,
    // We send pongs ourselves: `ws` would queue them without limit for a client that never reads.
    autoPong: false,
    // A client may send its auth token as the subprotocols "Bearer, <token>". Select only "Bearer",
    // so that the token is not echoed.
    handleProtocols: (offered) => (offered.has("Bearer") ? "Bearer" : false),
  });
  server.handleUpgrade(request, socket, head, (webSocket) => open(new SocketChannel(webSocket)));
}

class SocketChannel implements HttpChannel {
  onDrain: (() => void) | undefined;
  onClose: (() => void) | undefined;
  onMessage: ((message: Buffer) => void) | undefined;
  readonly #socket: WebSocket;
  #isFull = false;

  constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.on("message", (message) => this.onMessage?.(message as Buffer));
    socket.on("ping", (data) => {
      if (socket.bufferedAmount < BUFFERED_BYTES_HIGH) socket.pong(data, false, this.#onSent);
    });
    // Treat an error as a close: `ws` has already sent the client the reason, and is disconnecting.
    socket.on("error", () => this.#closed());
    socket.on("close", () => this.#closed());
  }

  #closed(): void {
    const { onClose } = this;
    this.onClose = undefined;
    onClose?.();
  }

  readonly #onSent = (): void => {
    if (!this.#isFull || this.#socket.bufferedAmount >= BUFFERED_BYTES_HIGH) return;
    this.#isFull = false;
    this.onDrain?.();
  };

  write(text: string, endsMessage = true): boolean {
    this.#socket.send(text, { fin: endsMessage }, this.#onSent);
    if (this.#socket.bufferedAmount >= BUFFERED_BYTES_HIGH) this.#isFull = true;
    return !this.#isFull;
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  end(): void {
    // Resume reading, because the closing handshake needs the client's close frame.
    this.#socket.resume();
    this.#socket.close(CLOSE_NORMAL);
  }

  abort(): void {
    this.#socket.terminate();
  }
}
