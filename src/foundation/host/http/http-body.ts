/** Implements `HttpBody` on a node:http message. */
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { performance } from "node:perf_hooks";
import type { Readable } from "node:stream";
import type { HttpBody, HttpBodyEvents, Timer } from "#io";
import { readDirectly } from "../net/direct-socket.ts";
import { systemTimers } from "../system/timers.ts";

export class IncomingBody implements HttpBody {
  readonly #message: IncomingMessage;
  /** The stream to pause and resume: the message, or its socket once the parser is bypassed. */
  #source: Readable;

  constructor(message: IncomingMessage) {
    this.#message = message;
    this.#source = message;
  }

  start(events: HttpBodyEvents, silenceMs?: number): void {
    const message = this.#message;
    let isOver = false;
    let failure: Error | undefined;
    // A timeout on the socket would be rescheduled by every read, which is every Raft message.
    let readMs = performance.now();
    let timer: Timer | undefined;
    const checkSilence = (limitMs: number): void => {
      const leftMs = Math.ceil(readMs + limitMs - performance.now());
      if (leftMs > 0) {
        timer = systemTimers.after(leftMs, () => checkSilence(limitMs));
        return;
      }
      failure = failed(`nothing was read for ${limitMs} ms`, "ETIMEDOUT");
      message.destroy();
    };
    const stop = (): void => {
      isOver = true;
      timer?.cancel();
    };
    if (silenceMs !== undefined) checkSilence(silenceMs);
    const onData = (chunk: Buffer): void => {
      readMs = performance.now();
      if (!isOver) events.onData(chunk);
    };
    message.on("data", onData);
    if (isUnframed(message)) this.#bypassParser(onData);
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
   * Passes the socket's bytes directly to `onData`, once node:http's parser has emitted what it
   * buffered. The parser would double the time spent on each Raft message. node:http still reports
   * the end of the body.
   */
  #bypassParser(onData: (chunk: Buffer) => void): void {
    const message = this.#message;
    message.once("data", () => {
      setImmediate(() => {
        if (message.destroyed || message.readableEnded) return;
        if (message.readableLength > 0 || message.isPaused()) return this.#bypassParser(onData);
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

/** Whether the response body has no framing and ends when the connection closes. */
function isUnframed({ statusCode, headers }: IncomingMessage): boolean {
  const isFramed = "transfer-encoding" in headers || "content-length" in headers;
  return statusCode === 200 && !isFramed;
}

export function failed(message: string, code: string): Error {
  return Object.assign(new Error(message), { code });
}

/** Returns the headers by lower-case name, with repeated ones joined by ", ". */
export function joinHeaders(headers: IncomingHttpHeaders): Record<string, string> {
  const joined: Record<string, string> = Object.create(null) as Record<string, string>;
  for (const [name, value] of Object.entries(headers)) {
    if (value !== undefined) joined[name] = Array.isArray(value) ? value.join(", ") : value;
  }
  return joined;
}
