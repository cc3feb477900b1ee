/** Implements `HttpBody` on a node:http message. */
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { performance } from "node:perf_hooks";
import type { HttpBody, HttpBodyEvents, Timer } from "#io";
import { systemTimers } from "../system/timers.ts";

export class IncomingBody implements HttpBody {
  readonly #message: IncomingMessage;

  constructor(message: IncomingMessage) {
    this.#message = message;
  }

  start(events: HttpBodyEvents, silenceMs?: number): void {
    const message = this.#message;
    let isOver = false;
    let failure: Error | undefined;
    // Track the last read instead of using a socket timeout, which Node would reschedule for every
    // Raft message.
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
    message.on("data", (chunk: Buffer) => {
      readMs = performance.now();
      if (!isOver) events.onData(chunk);
    });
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

  pause(): void {
    this.#message.pause();
  }

  resume(): void {
    this.#message.resume();
  }

  destroy(): void {
    this.#message.destroy();
  }
}

export function failed(message: string, code: string): Error {
  return Object.assign(new Error(message), { code });
}

/** Returns the headers by lower-case name, with repeated ones joined by ", ". */
export function joinHeaders(headers: IncomingHttpHeaders): Record<string, string> {
  const joined: Record<string, string> = Object.create(null) as Record<string, string>;
  for (const name in headers) {
    const value = headers[name];
    if (value !== undefined) joined[name] = Array.isArray(value) ? value.join(", ") : value;
  }
  return joined;
}

/** Whether the headers announce a body. Node's `complete` is false at first even without a body. */
export function hasBody({ headers }: IncomingMessage): boolean {
  return headers["transfer-encoding"] !== undefined || Number(headers["content-length"] ?? 0) > 0;
}
