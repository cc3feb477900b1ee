/**
 * Socket reads and writes that bypass Node's streams, whose objects and buffers cost 5 % of a put
 * (docs/design/runtime.md). The stream still handles writes that must wait or be encrypted, errors,
 * and the end of the connection.
 * Node has no public API for this on sockets that it creates, so this file uses internals of one
 * major version. On any other version, everything goes through the stream.
 */
import { writeSync } from "node:fs";
import type { Socket } from "node:net";
import { Readable } from "node:stream";
import type { TLSSocket } from "node:tls";

/** Bun, which may run the client library, also reports a version of Node.js. */
const IS_KNOWN_RUNTIME = process.versions.node.startsWith("24.") && !("bun" in process.versions);

interface Handle {
  readonly fd: number;
  useUserBuffer?(buffer: Buffer): void;
}

/** Checks a property instead of the class, so that programs without TLS need not load node:tls. */
export function isTlsSocket(socket: Socket): socket is TLSSocket {
  return (socket as TLSSocket).encrypted === true;
}

/** The socket's internal handle; undefined once it is closed, or on an unknown Node version. */
function handleOf(socket: Socket): Handle | undefined {
  if (!IS_KNOWN_RUNTIME) return undefined;
  return (socket as { readonly _handle?: Handle | null })._handle ?? undefined;
}

/* Writing */

/** Larger writes go through Node's stream, which adds little to them and applies back-pressure. */
const DIRECT_WRITE_BYTES_MAX = 16 * 1024;

/** Writes to a connected socket. May be mixed with ordinary `socket.write` calls. */
export class DirectWriter {
  readonly #socket: Socket;
  /** The socket's file descriptor, valid while it is writable. -1 if it cannot be used directly. */
  readonly #descriptor: number;

  constructor(socket: Socket) {
    this.#socket = socket;
    this.#descriptor = isTlsSocket(socket) ? -1 : (handleOf(socket)?.fd ?? -1);
  }

  /** Like `socket.write`, except that `bytes` are dropped once the socket has ended. */
  write(bytes: Uint8Array): boolean {
    const socket = this.#socket;
    if (!socket.writable) return false;
    const isFirstInLine = this.#descriptor >= 0 && socket.writableLength === 0;
    if (!isFirstInLine || bytes.length > DIRECT_WRITE_BYTES_MAX) return socket.write(bytes);
    try {
      const written = writeSync(this.#descriptor, bytes);
      return written === bytes.length || socket.write(bytes.subarray(written));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "EAGAIN") return socket.write(bytes);
      socket.destroy(error as Error);
      return false;
    }
  }
}

/* Reading */

/** The read buffer shared by all sockets of this thread. It has the size of Node's own reads. */
const readBuffer = Buffer.allocUnsafeSlow(64 * 1024);
/** Size of a buffer that small reads share. One retained read pins all of it, so it is small. */
const SLAB_BYTES = 8 * 1024;
let slab = new ArrayBuffer(SLAB_BYTES);
let slabUsedBytes = 0;

function allocate(sizeBytes: number): Buffer {
  if (sizeBytes > SLAB_BYTES / 2) return Buffer.allocUnsafeSlow(sizeBytes);
  if (slabUsedBytes + sizeBytes > SLAB_BYTES) {
    slab = new ArrayBuffer(SLAB_BYTES);
    slabUsedBytes = 0;
  }
  slabUsedBytes += sizeBytes;
  return Buffer.from(slab, slabUsedBytes - sizeBytes, sizeBytes);
}

/**
 * Like `socket.on("data", onData)`, for the socket's only reader. Chunks are never overwritten.
 * Source: this applies net.Socket's `onread` option to an existing socket.
 */
export function readDirectly(socket: Socket, onData: (chunk: Buffer) => void): void {
  socket.on("data", onData);
  const handle = handleOf(socket);
  const fields = Object.getOwnPropertySymbols(socket);
  const buffer = fields.find((field) => field.description === "kBuffer");
  const callback = fields.find((field) => field.description === "kBufferCb");
  if (handle?.useUserBuffer === undefined || buffer === undefined || callback === undefined) return;
  const onRead = (sizeBytes: number): boolean => {
    const chunk = allocate(sizeBytes);
    readBuffer.copy(chunk, 0, 0, sizeBytes);
    if (socket.readableFlowing !== true || socket.readableLength > 0) return socket.push(chunk);
    onData(chunk);
    return true;
  };
  // With `onread`, Socket's pause, resume and read ignore back-pressure, so use Readable's.
  const { pause, resume, read } = Readable.prototype;
  Object.assign(socket, { [buffer]: readBuffer, [callback]: onRead, pause, resume, read });
  handle.useUserBuffer(readBuffer);
}
