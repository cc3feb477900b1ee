/**
 * Socket reads and writes that bypass Node's streams, whose objects and buffers cost a twentieth of
 * a put (docs/design/runtime.md). The stream still handles writes that must wait or be encrypted,
 * errors, and the end of the connection.
 *
 * Node has no public way to either for a socket that it has made itself. This file knows the inside
 * of one major version; with any other, all goes through the stream.
 */
import { writeSync } from "node:fs";
import type { Socket } from "node:net";
import { Readable } from "node:stream";
import type { TLSSocket } from "node:tls";

const IS_KNOWN_RUNTIME = process.versions.node.startsWith("24.");

interface Handle {
  readonly fd: number;
  useUserBuffer?(buffer: Buffer): void;
}

/** By its mark, so that programs without TLS need not load it. */
export function isTlsSocket(socket: Socket): socket is TLSSocket {
  return (socket as TLSSocket).encrypted === true;
}

/** Undefined once it is closed. */
function handleOf(socket: Socket): Handle | undefined {
  if (!IS_KNOWN_RUNTIME) return undefined;
  return (socket as { readonly _handle?: Handle | null })._handle ?? undefined;
}

/* Writing */

/** For more the stream costs little, and its back-pressure gives others their turn. */
const DIRECT_WRITE_BYTES_MAX = 16 * 1024;

/** Of a connected socket, which may be written to in other ways as well. */
export class DirectWriter {
  readonly #socket: Socket;
  /** The socket's only while that is writable; -1 = none. */
  readonly #descriptor: number;

  constructor(socket: Socket) {
    this.#socket = socket;
    this.#descriptor = isTlsSocket(socket) ? -1 : (handleOf(socket)?.fd ?? -1);
  }

  /** As the socket's `write`, but that after its end `bytes` are dropped. */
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

/** Every socket of the thread is read into it; as large as Node's own reads. */
const landing = Buffer.allocUnsafeSlow(64 * 1024);
/** Small chunks share one. Who keeps a view of a chunk keeps its slab: so not Node's 64 KiB. */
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
 * As `socket.on("data", onData)` for its only reader. A chunk is never written to again.
 *
 * Source: what the option `onread` of net.Socket does, for a socket that exists.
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
    landing.copy(chunk, 0, 0, sizeBytes);
    if (socket.readableFlowing !== true || socket.readableLength > 0) return socket.push(chunk);
    onData(chunk);
    return true;
  };
  // With `onread` a socket's own three would read on however much waits in the stream.
  const { pause, resume, read } = Readable.prototype;
  Object.assign(socket, { [buffer]: landing, [callback]: onRead, pause, resume, read });
  handle.useUserBuffer(landing);
}
