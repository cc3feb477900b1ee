/** A server and a client of gRPC in one thread, for the tests of both. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Logger } from "#io";
import { connectionPair, ManualTime, type PairedConnection, rawFrame } from "#fakes";
import { type CallOptions, ClientGroup, type ClientOptions, type GrpcClient } from "./client.ts";
import type { ClientCall } from "./client-call.ts";
import { FlushQueue } from "./flush-queue.ts";
import { GrpcServer } from "./server.ts";
import type { GrpcServerOptions } from "./server-options.ts";
import type { Method, MethodTable, ServerStream } from "./types.ts";

const QUIET: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  isEnabled: () => false,
  child: () => QUIET,
};
const PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

type ServerExtras = Partial<Omit<GrpcServerOptions, "methods" | "clock" | "timers" | "logger">>;

export interface Ending {
  code: number;
  message: string;
  text: string | undefined;
  call: ClientCall;
}

/** A server and a client connected in memory, with a manual clock. */
export class World {
  readonly time = new ManualTime();
  readonly server: GrpcServer;
  readonly group = new ClientGroup({
    clock: this.time,
    timers: this.time,
    flushQueue: new FlushQueue((run) => this.time.soon(run)),
  });
  readonly ends: PairedConnection[] = [];

  constructor(methods: Record<string, Method>, extras: ServerExtras = {}) {
    const table: MethodTable = new Map(Object.entries(methods));
    const flushQueue = new FlushQueue((run) => this.time.soon(run));
    const options = {
      methods: table,
      clock: this.time,
      timers: this.time,
      logger: QUIET,
      flushQueue,
    };
    this.server = new GrpcServer({ ...options, ...extras });
  }

  client(options: Partial<ClientOptions> = {}): GrpcClient {
    const [mine, theirs] = connectionPair();
    this.server.serve(theirs);
    this.ends.push(mine, theirs);
    const client = this.group.open(mine, { authority: "test", ...options });
    this.settle();
    return client;
  }

  /** Connects to the server and returns the client end, for tests that write raw frames. */
  raw(): PairedConnection {
    const [mine, theirs] = connectionPair();
    this.server.serve(theirs);
    this.ends.push(theirs);
    mine.write(Buffer.concat([Buffer.from(PREFACE), rawFrame(4, 0, 0)]));
    mine.deliver();
    this.time.turn();
    theirs.takeWritten();
    return mine;
  }

  /** Delivers bytes in both directions until none are pending. */
  settle(pieceBytes?: number): void {
    let moved = true;
    while (moved) {
      this.time.turn();
      moved = false;
      for (const end of this.ends) if (end.deliver(pieceBytes)) moved = true;
    }
  }

  unary(client: GrpcClient, path: string, message: string | Buffer, options?: CallOptions): Ending {
    const ending = this.begin(client, path, message, options);
    this.settle();
    const [first] = ending;
    assert.ok(first !== undefined, "the call has not ended");
    return first;
  }

  begin(
    client: GrpcClient,
    path: string,
    message: string | Buffer,
    options?: CallOptions,
  ): Ending[] {
    const endings: Ending[] = [];
    client.unary(
      path,
      Buffer.from(message),
      (code, text, response, call) =>
        endings.push({ code, message: text, text: response?.toString("latin1"), call }),
      options,
    );
    return endings;
  }
}

export const echo: Method = { kind: "unary", handle: (call, request) => call.respond(request) };

/** Keeps its calls for the test to answer. */
export function kept(): { calls: ServerStream[]; method: Method; ended: ServerStream[] } {
  const calls: ServerStream[] = [];
  const ended: ServerStream[] = [];
  const handle = (call: ServerStream): void => {
    calls.push(call);
    call.atEnd(() => ended.push(call));
  };
  return { calls, ended, method: { kind: "unary", handle } };
}

test("World: a unary call reaches the server and returns", () => {
  const world = new World({ "/a.Echo/Say": echo });
  assert.equal(world.unary(world.client(), "/a.Echo/Say", "hello").text, "hello");
});
