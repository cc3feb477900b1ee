/** Writes the JSON responses of a gateway call to an HTTP response body or to a WebSocket. */
import { Code } from "#errors";
import type { HttpChannel, HttpResponse } from "#io";
import { type ErrorFormat, errorJson, httpStatusOf } from "./status.ts";

export const JSON_HEADERS = { "content-type": "application/json" };

export interface ResponseOutput {
  /** Called when the output can accept more data. */
  onDrain: () => void;
  /** Writes a message, or part of a large one. Returns false if the caller must await `onDrain`. */
  write(text: string, endsMessage: boolean): boolean;
  finish(code: Code, message: string): void;
}

/** Writes to an open channel: one chunk or one WebSocket message for each response message. */
export class ChannelOutput implements ResponseOutput {
  onDrain = (): void => {};
  readonly #channel: HttpChannel;
  readonly #format: ErrorFormat;
  readonly #delimiter: string;
  #isInMessage = false;

  constructor(channel: HttpChannel, format: ErrorFormat, delimiter: string) {
    this.#channel = channel;
    this.#format = format;
    this.#delimiter = delimiter;
    channel.onDrain = () => this.onDrain();
  }

  write(text: string, endsMessage: boolean): boolean {
    this.#isInMessage = !endsMessage;
    return this.#channel.write(endsMessage ? text + this.#delimiter : text, endsMessage);
  }

  finish(code: Code, message: string): void {
    // An error cannot be sent in the middle of a message, so abort the response instead.
    if (this.#isInMessage) return this.#channel.abort();
    if (code !== Code.OK) this.write(errorJson(code, message, this.#format), true);
    this.#channel.end();
  }
}

/**
 * Starts the HTTP response at the call's first message or error, which decides the HTTP status. A
 * unary response of ordinary size is sent whole; anything else is streamed.
 */
export class HttpOutput implements ResponseOutput {
  onDrain = (): void => {};
  readonly #respond: (response: HttpResponse) => void;
  readonly #format: ErrorFormat;
  #state: "new" | "opening" | "responded" = "new";
  #open: ChannelOutput | undefined;
  /** `write` and `finish` calls made before the response stream opened, to replay once it has. */
  #early: ((output: ResponseOutput) => void)[] = [];

  constructor(respond: (response: HttpResponse) => void, format: ErrorFormat) {
    this.#respond = respond;
    this.#format = format;
  }

  write(text: string, endsMessage: boolean): boolean {
    if (this.#open !== undefined) return this.#open.write(text, endsMessage);
    if (this.#state === "new" && endsMessage && !this.#format.isStream) {
      this.#state = "responded";
      this.#respond({ status: 200, headers: JSON_HEADERS, body: text });
      return true;
    }
    if (this.#state === "new") {
      this.#state = "opening";
      const stream = (channel: HttpChannel): void => this.#onOpen(channel);
      this.#respond({ status: 200, headers: JSON_HEADERS, body: "", stream });
    }
    this.#early.push((output) => output.write(text, endsMessage));
    return false;
  }

  finish(code: Code, message: string): void {
    if (this.#open !== undefined) {
      this.#open.finish(code, message);
    } else if (this.#state === "opening") {
      this.#early.push((output) => output.finish(code, message));
    } else if (this.#state === "new") {
      const end = this.#format.isStream ? "\n" : "";
      const body = code === Code.OK ? "" : errorJson(code, message, this.#format) + end;
      this.#respond({ status: httpStatusOf(code), headers: JSON_HEADERS, body });
    }
  }

  /** Called if the client leaves while the response is being streamed. */
  onClose = (): void => {};

  #onOpen(channel: HttpChannel): void {
    const open = new ChannelOutput(channel, this.#format, this.#format.isStream ? "\n" : "");
    this.#open = open;
    open.onDrain = () => this.onDrain();
    channel.onClose = () => this.onClose();
    for (const step of this.#early.splice(0)) step(open);
    this.onDrain();
  }
}
