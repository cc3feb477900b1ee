/** Bodies that node:http reads, as io/HttpBody. */
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { Readable } from "node:stream";
import type { HttpBody, HttpBodyEvents } from "../io/index.ts";
import { readDirectly } from "./direct-socket.ts";

export class IncomingBody implements HttpBody {
  readonly #message: IncomingMessage;
  /** What is paused and resumed. */
  #source: Readable;

  constructor(message: IncomingMessage) {
    this.#message = message;
    this.#source = message;
  }

  start(events: HttpBodyEvents, silenceMs?: number): void {
    const message = this.#message;
    const { socket } = message;
    let isOver = false;
    let failure: Error | undefined;
    const onSilence = (): void => {
      failure = failed(`nothing was read for ${silenceMs} ms`, "ETIMEDOUT");
      message.destroy();
    };
    const stop = (): void => {
      isOver = true;
      if (silenceMs === undefined) return;
      socket.setTimeout(0);
      socket.off("timeout", onSilence);
    };
    if (silenceMs !== undefined) socket.setTimeout(silenceMs, onSilence);
    const onData = (chunk: Buffer): void => {
      if (!isOver) events.onData(chunk);
    };
    message.on("data", onData);
    if (isAllThatComes(message)) this.#leaveOutParser(onData);
    message.on("end", () => {
      if (isOver) return;
      stop();
      events.onEnd(joinHeaders(message.trailers));
    });
    message.on("error", (error: Error) => {
      failure ??= error;
    });
    message.on("close", () => {
      if (isOver) return;
      stop();
      events.onError(
        failure ?? failed("the connection was closed before the end of the body", "ECONNRESET"),
      );
    });
    if (message.destroyed) message.emit("close");
  }

  /**
   * Messages of members come this way, each of them waited for: node:http takes as long for one as
   * we do. Once it has given out what it had, the connection's bytes go to `onData` directly. Its
   * end is still node:http's to tell.
   */
  #leaveOutParser(onData: (chunk: Buffer) => void): void {
    const message = this.#message;
    message.once("data", () => {
      setImmediate(() => {
        if (message.destroyed || message.readableEnded) return;
        if (message.readableLength > 0 || message.isPaused()) return this.#leaveOutParser(onData);
        const { socket } = message;
        socket.removeAllListeners("data");
        readDirectly(socket, onData);
        this.#source = socket;
      });
    });
  }

  pause(): void {
    this.#source.pause();
  }

  resume(): void {
    this.#source.resume();
  }

  destroy(): void {
    this.#message.destroy();
  }
}

/** An answer whose body ends with its connection: there is nothing between its bytes. */
function isAllThatComes({ statusCode, headers }: IncomingMessage): boolean {
  const isFramed = "transfer-encoding" in headers || "content-length" in headers;
  return statusCode === 200 && !isFramed;
}

export function failed(message: string, code: string): Error {
  return Object.assign(new Error(message), { code });
}

/** By lower-case name; repeated ones joined with ", ". */
export function joinHeaders(headers: IncomingHttpHeaders): Record<string, string> {
  const joined: Record<string, string> = Object.create(null) as Record<string, string>;
  for (const [name, value] of Object.entries(headers)) {
    if (value !== undefined) joined[name] = Array.isArray(value) ? value.join(", ") : value;
  }
  return joined;
}
