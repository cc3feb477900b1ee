/** What a running command works with: settings, the client, and where to write. */
import type { Client, ClientOptions } from "#client";
import { DEFAULT_MINOR } from "./compat.ts";
import { CliError, type CliIo, Exit, type Flags, type Program } from "#cli";
import { envNameOf, FORMATS, GLOBAL_FLAGS, readEnvironment } from "./globals.ts";
import { type Printed, sendPrinted } from "./output.ts";

export type Format = (typeof FORMATS)[number] | "pretty";

/**
 * Functions that render a response, one for each output format that it supports. If the user
 * requests another format, the command exits with code 4.
 */
export interface Printable {
  simple(): Printed;
  json?(): Printed;
  fields?(): Printed;
  table?(): string;
  protobuf?(): Printed;
  pretty?(): string;
}

/** The inputs of one invocation of a command. */
export interface CommandCall {
  readonly io: CliIo;
  readonly flags: Flags;
  readonly words: readonly string[];
  readonly minor?: number;
  readonly dashAt?: number | undefined;
  readonly program: Program<never>;
}

export class Context {
  readonly io: CliIo;
  readonly flags: Flags;
  /** The words after the program's name, as typed. */
  readonly words: readonly string[];
  /** The minor version of etcdctl whose output to emulate: Y in 3.Y. */
  readonly minor: number;
  /** The number of arguments before `--`; undefined if there is no `--`. */
  readonly dashAt: number | undefined;
  readonly program: Program<never>;
  #isSettled = false;
  #client: Promise<Client> | undefined;
  #format: Format | undefined;

  constructor(call: CommandCall) {
    this.io = call.io;
    this.flags = call.flags;
    this.words = call.words;
    this.minor = call.minor ?? DEFAULT_MINOR;
    this.dashAt = call.dashAt;
    this.program = call.program;
  }

  /**
   * Fills in the global flags from the ETCDCTL_* environment variables. Only the first call has an
   * effect. Most commands that contact no server never call it.
   */
  settle(): void {
    if (this.#isSettled) return;
    this.#isSettled = true;
    readEnvironment(this.flags, this.io, GLOBAL_FLAGS);
    if (this.flags.on("debug")) this.#showSettings();
  }

  /** The output format. Fails with exit code 4 unless it is one of `supported`. */
  requireFormat(...supported: Format[]): Format {
    if (!supported.includes(this.format)) throw unsupported(this.format);
    return this.format;
  }

  get isHex(): boolean {
    this.settle();
    return this.flags.on("hex");
  }

  /** The output format. An unknown one fails with exit code 4. */
  get format(): Format {
    if (this.#format !== undefined) return this.#format;
    this.settle();
    const wanted = this.flags.text("write-out");
    const format = [...FORMATS, "pretty" as const].find((one) => one === wanted);
    if (format === undefined) throw new CliError("unsupported output format", Exit.BAD_FEATURE);
    this.#format = format;
    return format;
  }

  /** The value of --command-timeout, in milliseconds. */
  get timeoutMs(): number {
    this.settle();
    return this.flags.durationMs("command-timeout");
  }

  /** The size limit of a request. A `--max-request-bytes` of 0 means 2 MiB. */
  get requestBytesMax(): number {
    this.settle();
    return this.flags.count("max-request-bytes") || 2 * 1024 * 1024;
  }

  /** The command's shared client, opened on first use with `overrides`. `runCtl` closes it. */
  client(overrides: Partial<ClientOptions> = {}): Promise<Client> {
    this.#client ??= this.#open(overrides);
    return this.#client;
  }

  /** Prints a response in the requested format. */
  print(answer: Printable): void {
    const { format } = this;
    const make = answer[format];
    if (make === undefined) throw unsupported(format);
    sendPrinted(make.call(answer), (chunk) => this.io.stdout(chunk));
  }

  out(text: string | Uint8Array): void {
    this.io.stdout(text);
  }

  err(text: string): void {
    this.io.stderr(text);
  }

  async close(): Promise<void> {
    const client = await this.#client?.catch(() => undefined);
    client?.close();
  }

  async #open(overrides: Partial<ClientOptions>): Promise<Client> {
    this.settle();
    // Reject an unknown format before anything is sent, as etcdctl does.
    void this.format;
    const { openClient } = await import("#cli/open-client");
    return await openClient(this.flags, this.io, overrides);
  }

  #showSettings(): void {
    for (const spec of GLOBAL_FLAGS) {
      const name = envNameOf(spec.name);
      this.io.stderr(`${name}=${this.flags.shown(spec)}\n`);
    }
  }
}

function unsupported(format: Format): CliError {
  return new CliError(`${format} not supported as output format`, Exit.BAD_FEATURE);
}
