/** Tells how much output an HTTP/1.1 or WebSocket connection holds for its client. */
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { PeerInfo, UnreadResponse } from "#io";
import { peerOf } from "../net/socket-connection.ts";

const outputs = new WeakMap<Socket, UnreadOutput>();

/** Keeps the connection in `unread` until it closes. */
export function trackOutput(
  unread: Set<UnreadResponse>,
  socket: Socket,
  response?: ServerResponse,
): void {
  if (socket.destroyed) return;
  const output = outputs.getOrInsertComputed(socket, () => {
    const created = new UnreadOutput(socket);
    unread.add(created);
    socket.once("close", () => unread.delete(created));
    return created;
  });
  if (response?.socket === null) output.addPipelined(response);
}

class UnreadOutput implements UnreadResponse {
  readonly peer: PeerInfo;
  readonly #socket: Socket;
  /** Responses that keep their output until those before them have been sent. */
  readonly #pipelined = new Set<ServerResponse>();

  constructor(socket: Socket) {
    this.peer = peerOf(socket);
    this.#socket = socket;
  }

  addPipelined(response: ServerResponse): void {
    this.#pipelined.add(response);
    response.once("socket", () => this.#pipelined.delete(response));
  }

  get heldBytes(): number {
    let bytes = this.#socket.writableLength;
    for (const response of this.#pipelined) bytes += response.writableLength;
    return bytes;
  }

  destroy(): void {
    this.#socket.destroy();
  }
}
