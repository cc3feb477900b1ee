/**
 * A low-overhead gRPC channel on the http2 module. All connections share one read buffer, calls
 * allocate no promise or closure, and the requests triggered by one read go out in one write.
 */
import type { Socket } from "node:net";
import {
  type HeaderBlock,
  HTTP2_LIMITS_DEFAULT,
  Http2Connection,
  type Http2Events,
  type Http2Limits,
  PreparedHeaders,
  type Stream,
} from "#http2";
import type { CallHandler, Channel, OpenStream } from "./channel.ts";
import { clientTlsFiles, dial } from "./dial.ts";

const PREFIX_BYTES = 5;
const READ_BYTES = 256 * 1024;
const TICK_MS = 100;
const UNAVAILABLE = 14;
const UNKNOWN = 2;
const EMPTY = Buffer.alloc(0);

/** The window sizes that etcd's Go client grows to, so that no case waits for window updates. */
const LIMITS: Http2Limits = {
  ...HTTP2_LIMITS_DEFAULT,
  streamWindowBytes: 4 * 1024 * 1024,
  connectionWindowBytes: 16 * 1024 * 1024,
};

/** One buffer is enough: sockets are read one at a time, and no data is kept after a read. */
const readBuffer = Buffer.allocUnsafeSlow(READ_BYTES);

/** A pool of buffers for reassembling messages, since allocating large ones is slow. */
const freeBuffers: Buffer[] = [];
const FREE_BUFFERS_MAX = 64;
const BUFFER_BYTES_MIN = 1024;

function acquireBuffer(wantedBytes: number): Buffer {
  const buffer = freeBuffers.at(-1);
  if (buffer === undefined || buffer.length < wantedBytes) {
    return Buffer.allocUnsafeSlow(Math.max(wantedBytes, BUFFER_BYTES_MIN));
  }
  freeBuffers.pop();
  return buffer;
}

function releaseBuffer(buffer: Buffer): void {
  if (buffer.length >= BUFFER_BYTES_MIN && freeBuffers.length < FREE_BUFFERS_MAX)
    freeBuffers.push(buffer);
}

/** A call in flight, with the part of its current message that has arrived. */
class Call implements OpenStream {
  readonly caller: CallHandler;
  readonly #channel: Http2Channel;
  stream: Stream<Call> | undefined = undefined;
  /** The length prefix and body of a message that spans several chunks. */
  held: Buffer = EMPTY;
  heldBytes = 0;
  /** Bytes left to skip of a message that the handler discards; -1 if none is being skipped. */
  discardLeft = -1;

  constructor(caller: CallHandler, channel: Http2Channel) {
    this.caller = caller;
    this.#channel = channel;
  }

  send(message: Uint8Array): void {
    if (this.stream !== undefined) this.#channel.sendMessage(this.stream, message, false);
  }
}

export class Http2Channel implements Channel, Http2Events<Call> {
  receivedBytes = 0;
  readonly #socket: Socket;
  readonly #http2: Http2Connection<Call>;
  readonly #headers = new Map<string, PreparedHeaders>();
  readonly #authority: string;
  #isReceiving = false;
  #isFlushPlanned = false;
  #closeReason = "";
  readonly #onReady: () => void;
  readonly #timer: NodeJS.Timeout;

  private constructor(socket: Socket, authority: string, onReady: () => void) {
    this.#onReady = onReady;
    this.#socket = socket;
    this.#authority = authority;
    this.#http2 = new Http2Connection<Call>({ role: "client", limits: LIMITS, events: this });
    this.#timer = setInterval(() => this.#http2.tick(performance.now()), TICK_MS);
    socket.on("error", () => {});
    socket.on("close", () => this.#lost());
    this.#http2.start(performance.now());
  }

  /** Resolves when the server's SETTINGS have arrived and calls can be made. */
  static connect(port: number): Promise<Http2Channel> {
    return new Promise((resolve, reject) => {
      let channel: Http2Channel | undefined;
      const onread = {
        buffer: readBuffer,
        callback(count: number) {
          channel?.receive(count);
          return true;
        },
      };
      const socket = dial(port, onread, () => {
        socket.off("error", reject);
        channel = new Http2Channel(socket, `127.0.0.1:${port}`, () => {
          if (channel !== undefined) resolve(channel);
        });
        socket.once("close", () => reject(new Error("the connection was closed at once")));
      });
      socket.once("error", reject);
    });
  }

  unary(path: string, message: Uint8Array, caller: CallHandler): void {
    const stream = this.#open(path, caller);
    if (stream !== undefined) this.sendMessage(stream, message, true);
  }

  stream(path: string, caller: CallHandler): OpenStream {
    const stream = this.#open(path, caller);
    if (stream?.context === undefined) throw new Error(`${path}: the connection takes no stream`);
    return stream.context;
  }

  /** Whether a call may be made: the connection is there and has capacity for a stream. */
  get isOpen(): boolean {
    return this.#http2.canOpenStream;
  }

  close(): void {
    clearInterval(this.#timer);
    this.#socket.destroy();
    this.#http2.connectionLost();
  }

  #open(path: string, caller: CallHandler): Stream<Call> | undefined {
    if (!this.#http2.canOpenStream) {
      caller.onEnd(UNAVAILABLE, `the connection takes no stream: ${this.#closeReason}`);
      return undefined;
    }
    let headers = this.#headers.get(path);
    if (headers === undefined) {
      headers = this.#makeHeaders(path);
      this.#headers.set(path, headers);
    }
    const stream = this.#http2.openStream(headers, undefined, false);
    const call = new Call(caller, this);
    call.stream = stream;
    stream.context = call;
    return stream;
  }

  #makeHeaders(path: string): PreparedHeaders {
    const scheme = clientTlsFiles() === undefined ? "http" : "https";
    const list = [":method", "POST", ":scheme", scheme, ":path", path];
    list.push(":authority", this.#authority, "content-type", "application/grpc");
    list.push("user-agent", "holdfast-bench", "te", "trailers");
    return new PreparedHeaders(list);
  }

  sendMessage(stream: Stream<Call>, message: Uint8Array, endStream: boolean): void {
    const length = message.length;
    const at = this.#http2.reserveData(stream, PREFIX_BYTES + length, endStream);
    if (at >= 0) {
      const { buffer } = this.#http2.output;
      writePrefix(buffer, at, length);
      buffer.set(message, at + PREFIX_BYTES);
      return;
    }
    const framed = Buffer.allocUnsafeSlow(PREFIX_BYTES + length);
    writePrefix(framed, 0, length);
    framed.set(message, PREFIX_BYTES);
    this.#http2.sendData(stream, framed, endStream);
  }

  receive(count: number): void {
    this.receivedBytes += count;
    this.#isReceiving = true;
    this.#http2.receive(readBuffer.subarray(0, count), performance.now());
    this.#isReceiving = false;
    this.#flush();
  }

  #flush(): void {
    this.#isFlushPlanned = false;
    for (const bytes of this.#http2.takeOutput()) this.#socket.write(bytes);
  }

  #lost(): void {
    clearInterval(this.#timer);
    this.#http2.connectionLost();
  }

  onOutput(): void {
    if (this.#isReceiving || this.#isFlushPlanned) return;
    this.#isFlushPlanned = true;
    queueMicrotask(() => this.#flush());
  }

  onHeaders(stream: Stream<Call>, block: HeaderBlock, endStream: boolean): void {
    const call = stream.context;
    if (!endStream || call === undefined) return;
    // All OK trailers decode to the same header block, so cache the parsed status on it.
    const status = (block.context ??= statusOf(block)) as Status;
    this.#end(stream, call, status.code, status.text);
  }

  onData(stream: Stream<Call>, chunk: Buffer, lo: number, hi: number): void {
    const call = stream.context;
    if (call === undefined) return;
    let at = lo;
    while (at < hi) {
      if (call.discardLeft >= 0) {
        at = discard(call, at, hi);
        continue;
      }
      if (call.heldBytes > 0 || hi - at < PREFIX_BYTES) {
        at = hold(call, chunk, at, hi);
        continue;
      }
      const length = readLength(chunk, at);
      const start = at + PREFIX_BYTES;
      if (call.caller.discards === true) {
        call.discardLeft = length;
        at = discard(call, start, hi);
      } else if (start + length <= hi) {
        call.caller.onMessage(chunk, start, start + length);
        at = start + length;
      } else {
        at = hold(call, chunk, at, hi);
      }
    }
  }

  onReset(stream: Stream<Call>, code: number): void {
    const call = stream.context;
    if (call === undefined) return;
    this.#end(stream, call, UNAVAILABLE, `stream reset, code ${code} ${this.#closeReason}`);
  }

  #end(stream: Stream<Call>, call: Call, code: number, text: string): void {
    stream.context = undefined;
    call.stream = undefined;
    releaseBuffer(call.held);
    call.held = EMPTY;
    call.caller.onEnd(code, text);
  }

  onDrain(): void {}
  onPing(): void {}
  onPingAck(): void {}
  onGoaway(code: number, _lastStreamId: number, debugText: string): void {
    this.#closeReason = `goaway ${code} ${debugText}`;
  }

  onSettings(): void {
    this.#onReady();
  }

  onClose(code: number, reason: string): void {
    this.#closeReason ||= `${code}: ${reason}`;
    this.#flush();
    this.#socket.end();
  }
}

interface Status {
  readonly code: number;
  readonly text: string;
}

function statusOf(block: HeaderBlock): Status {
  const value = (name: string): string | undefined =>
    block.fields.find((field) => field.name === name)?.value;
  const code = value("grpc-status");
  if (code === undefined) return { code: UNKNOWN, text: `no grpc-status; HTTP ${block.status}` };
  return { code: Number(code), text: value("grpc-message") ?? "" };
}

function writePrefix(into: Buffer, at: number, length: number): void {
  into[at] = 0;
  into[at + 1] = length >>> 24;
  into[at + 2] = length >>> 16;
  into[at + 3] = length >>> 8;
  into[at + 4] = length;
}

function readLength(bytes: Buffer, at: number): number {
  return bytes.readUInt32BE(at + 1);
}

/** Skips the body of a discarded message. Returns the offset of the next message. */
function discard(call: Call, at: number, hi: number): number {
  const count = Math.min(call.discardLeft, hi - at);
  call.discardLeft -= count;
  if (call.discardLeft === 0) {
    call.discardLeft = -1;
    call.caller.onMessage(EMPTY, 0, 0);
  }
  return at + count;
}

/** Buffers the chunks of a message until it is complete. */
function hold(call: Call, chunk: Buffer, at: number, hi: number): number {
  let wanted = PREFIX_BYTES;
  if (call.heldBytes >= PREFIX_BYTES) wanted += readLength(call.held, 0);
  if (call.held.length < wanted) {
    const larger = acquireBuffer(wanted);
    call.held.copy(larger, 0, 0, call.heldBytes);
    releaseBuffer(call.held);
    call.held = larger;
  }
  const count = Math.min(wanted - call.heldBytes, hi - at);
  chunk.copy(call.held, call.heldBytes, at, at + count);
  call.heldBytes += count;
  if (call.heldBytes < PREFIX_BYTES) return at + count;
  const end = PREFIX_BYTES + readLength(call.held, 0);
  if (call.caller.discards === true) {
    call.heldBytes = 0;
    call.discardLeft = end - PREFIX_BYTES;
    return discard(call, at + count, at + count);
  }
  if (call.heldBytes === end) {
    call.heldBytes = 0;
    call.caller.onMessage(call.held, PREFIX_BYTES, end);
  }
  return at + count;
}
