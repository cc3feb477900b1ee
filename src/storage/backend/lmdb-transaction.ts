/**
 * A write transaction that lmdb-js's native code runs in libuv's thread pool. It needs no second
 * JavaScript engine, and the main thread never waits for the disk.
 *
 * That code follows a list of instructions in memory. The library's own `batch` writes the whole
 * list in one call, which would pause a member for seconds after a large delete, and an exit
 * while its `transaction` waits would hang. So this file writes the list, one slice at a time.
 * Inside a block, the thread waits at the end of a slice until the next is linked to it.
 *
 * Source: lmdb-js's src/writer.cpp.
 * Format: instructions are aligned to 8 bytes: kind and flags u32 | table u32, then for a key its
 *   length u32 | key | zeros, and for a put the value's length u32 | its address f64.
 */
import { closeSync, openSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { isMainThread } from "node:worker_threads";
import * as lmdb from "lmdb";
import { assert, errorText } from "#base";
import { bindNative } from "#native";
import { BackendFailed } from "./errors.ts";
import type { Environment } from "./lmdb-env.ts";
import { putOperation, readOperation } from "./operation.ts";
import { TABLE_NAMES } from "./types.ts";

const [BEGIN_BLOCK, END_BLOCK, JUMP, DELETE, PUT] = [1, 2, 3, 13, 15];
const APPEND = 0x20000;
/** Flags that lmdb-js's writer thread sets on an instruction. */
const [IS_WAITING, HAS_FAILED, IS_ROLLED_BACK] = [0x2000000, 0x4000000, 0x40000000];
/** The maximum size of an instruction, excluding its key. */
const INSTRUCTION_BYTES = 36;
const JUMP_BYTES = 16;
/**
 * The size of one slice of instructions. It holds over 10,000 revisions, and takes the main thread
 * about a millisecond to fill.
 */
const SLICE_BYTES = 512 * 1024;
const POLL_MS_MAX = 100;
/** How long an exit hides stderr from the writer thread. If exceeded: it may print an error. */
const ROLL_BACK_MS_MAX = 2_000;
/** With no flags, `transactionSync` joins the writer thread's transaction and does not commit. */
const JOIN = 0;
/**
 * An operation that aborts the transaction: LMDB rejects its empty key, and the writer thread
 * aborts after any error. Only the last error is reported, so if an earlier operation has already
 * failed, the code is MDB_BAD_TXN.
 */
const ABORT = putOperation("local", Buffer.alloc(0), Buffer.alloc(4));
/** Matches the detail that LMDB appends to its next error message after a page write fails. */
const FAILED_WRITE = /Attempting to write page[^,]*/;

/** The parts of lmdb-js that its types omit. */
interface Native {
  readonly nativeAddon: {
    getBufferAddress(bytes: ArrayBufferView): number;
    /** Throws the error with this code. */
    lmdbError(code: number): never;
    /** Instruction 0 wakes the environment's writer thread. */
    write(environment: number, instruction: 0): void;
  };
  readonly env: {
    readonly address: number;
    info(): { readonly lastTxnId: number };
    startWriting(instruction: number, done: (code: number) => void): void;
  };
  readonly db: { readonly dbi: number };
}
const { nativeAddon } = lmdb as unknown as Native;

/**
 * A run of instructions, and the buffers that they point to. A slice must stay referenced until the
 * writer thread has moved on, or its memory could be garbage collected.
 */
class Slice {
  readonly address: number;
  readonly #bytes: Buffer;
  readonly #words: Int32Array;
  readonly #floats: Float64Array;
  readonly #sources: Buffer[] = [];
  /** The positions of puts in `#words`. */
  readonly #puts: number[] = [];
  #end = 0;

  constructor(capacityBytes: number) {
    const memory = new ArrayBuffer(8 * Math.ceil((capacityBytes + JUMP_BYTES) / 8));
    this.#bytes = Buffer.from(memory);
    this.#words = new Int32Array(memory);
    this.#floats = new Float64Array(memory);
    this.address = nativeAddon.getBufferAddress(this.#bytes);
    assert(this.address > 0 && this.address % 8 === 0, "lmdb: instructions must be aligned");
  }

  /** Adds an instruction without a key. */
  add(kind: number): this {
    assert(this.#end + 8 + JUMP_BYTES <= this.#bytes.length, "lmdb: a jump must fit into a slice");
    this.#words[this.#end / 4] = kind;
    this.#end += 8;
    return this;
  }

  /**
   * Adds an instruction for each operation, starting at byte offset `from`, until the slice is
   * full. Returns the offset of the first operation that was not added.
   */
  fill(operations: Buffer, from: number, tables: readonly number[]): number {
    const bytes = this.#bytes;
    const words = this.#words;
    const address = nativeAddon.getBufferAddress(operations);
    this.#sources.push(operations);
    let at = from;
    while (at < operations.length) {
      const { table, isDelete, isAppended, keyAt, valueAt, end } = readOperation(operations, at);
      const keyBytes = valueAt - keyAt;
      // A malformed operation would make the thread read out of bounds, or write to the free list.
      assert(end <= operations.length && table < tables.length, "lmdb: malformed operation");
      if (this.#end + INSTRUCTION_BYTES + keyBytes + JUMP_BYTES > bytes.length) break;
      const word = this.#end / 4;
      words[word] = isDelete ? DELETE : isAppended ? PUT | APPEND : PUT;
      words[word + 1] = tables[table] as number;
      words[word + 2] = keyBytes;
      const shift = this.#end + 12 - keyAt;
      for (let byte = keyAt; byte < valueAt; byte += 1) {
        bytes[byte + shift] = operations[byte] as number;
      }
      this.#end = (this.#end + 12 + keyBytes + 16) & ~7;
      if (!isDelete) {
        this.#puts.push(word);
        words[this.#end / 4 - 1] = end - valueAt;
        this.#floats[this.#end / 8] = address + valueAt;
        this.#end += 8;
      }
      at = end;
    }
    assert(this.#end > 0 || at === operations.length, "lmdb: an operation must fit into a slice");
    return at;
  }

  get isDone(): boolean {
    return Atomics.load(this.#words, this.#end / 4) === IS_WAITING;
  }

  /** Blocks until the writer thread has rolled back the transaction that this slice ends. */
  awaitRollBack(): void {
    const pause = new Int32Array(new SharedArrayBuffer(4));
    for (let ms = 0; ms < ROLL_BACK_MS_MAX; ms += 1) {
      if ((Atomics.load(this.#words, this.#end / 4) & IS_ROLLED_BACK) !== 0) return;
      Atomics.wait(pause, 0, 0, 1);
    }
  }

  /** Whether a put failed. The thread only flags an out-of-order append, and does not abort. */
  get hasLostPut(): boolean {
    return this.#puts.some((word) => ((this.#words[word] as number) & HAS_FAILED) !== 0);
  }

  pointTo(next: Slice): void {
    this.#floats[this.#end / 8 + 1] = next.address;
  }

  /** Lets the writer thread continue with the next slice, by enabling the jump to it. */
  release(): void {
    assert(this.#floats[this.#end / 8 + 1] !== 0, "lmdb: a jump must have a target");
    Atomics.store(this.#words, this.#end / 4, JUMP);
  }
}

const running = new Map<Environment, Transaction>();
/**
 * Aborts all running transactions at process exit. Exit waits for the thread pool, so a writer
 * thread that is waiting for its next slice would hang it.
 */
function abortAll(): void {
  // The thread reports an abort as "do_write error", although the WAL has all that it discards.
  withoutStderr(() => running.forEach((transaction) => transaction.abortAndWait()));
}

/** Calls `run` in any case, with stderr visible if it cannot be hidden. */
function withoutStderr(run: () => void): void {
  const libc = bindNative({ dup: "int dup(int)", dup2: "int dup2(int, int)" })?.functions;
  if (libc === undefined) return run();
  let sink: number;
  try {
    sink = openSync("/dev/null", "w");
  } catch {
    // There is no /dev, or no free descriptor. That costs only a needless message.
    return run();
  }
  const saved = Number(libc.dup(2));
  if (saved >= 0) libc.dup2(sink, 2);
  closeSync(sink);
  try {
    run();
  } finally {
    if (saved >= 0) {
      libc.dup2(saved, 2);
      closeSync(saved);
    }
  }
}

class Transaction {
  /** Whether all operations have been handed to the writer thread. */
  isComplete = false;
  readonly #environment: Environment;
  readonly #env: Native["env"];
  readonly #tables: readonly number[];
  readonly #aborting: Slice;
  /** Keeps the writer thread's slices alive. It may still be reading the previous slice's jump. */
  #slices: readonly [previous: Slice | undefined, current: Slice];
  readonly #ended = Promise.withResolvers<number>();
  #state: "writing" | "ending" | "ended" = "writing";

  constructor(environment: Environment) {
    const { root, tables } = environment;
    this.#environment = environment;
    this.#env = (root as unknown as Native).env;
    this.#tables = TABLE_NAMES.map((name) => (tables.get(name) as unknown as Native).db.dbi);
    this.#aborting = this.#lastSlice(ABORT);
    const first = new Slice(8).add(BEGIN_BLOCK);
    first.pointTo(this.#aborting);
    this.#slices = [undefined, first];
    this.#env.startWriting(first.address, (code) => {
      this.#state = "ended";
      this.#ended.resolve(code);
    });
  }

  /** Hands operations to the writer thread, in slices. Returns false if the transaction failed. */
  async write(parts: readonly Buffer[]): Promise<boolean> {
    // An instruction is less than four times as large as its operation.
    const bytes = parts.reduce((sum, { length }) => sum + 4 * length, 0);
    const capacityBytes = Math.min(bytes, SLICE_BYTES);
    let slice = new Slice(capacityBytes);
    for (const part of parts) {
      for (let at = 0; (at = slice.fill(part, at, this.#tables)) < part.length;) {
        if (!(await this.#goOn(() => slice))) return false;
        slice = new Slice(capacityBytes);
      }
    }
    return await this.#goOn(() => slice);
  }

  async commit(lastOperation: () => Buffer): Promise<void> {
    await this.#goOn(() => {
      const slice = this.#lastSlice(lastOperation());
      this.#state = "ending";
      this.isComplete = true;
      return slice;
    });
  }

  /** Aborts the transaction, unless its commit has already begun. */
  abort(): void {
    if (this.#state !== "writing") return;
    this.#state = "ending";
    this.#slices[1].release();
    nativeAddon.write(this.#env.address, 0);
  }

  abortAndWait(): void {
    if (this.#state !== "writing") return;
    this.abort();
    this.#aborting.awaitRollBack();
  }

  /** Resolves to LMDB's error code, or to 0 if the transaction is committed. */
  get ended(): Promise<number> {
    return this.#ended.promise;
  }

  #lastSlice(operation: Buffer): Slice {
    const slice = new Slice(INSTRUCTION_BYTES + operation.length + 8);
    slice.fill(operation, 0, this.#tables);
    return slice.add(END_BLOCK);
  }

  /** Waits until the writer thread has finished the current slice, then gives it the next slice. */
  async #goOn(nextSlice: () => Slice): Promise<boolean> {
    const [, current] = this.#slices;
    for (let ms = 1; this.#state === "writing" && !current.isDone; ms *= 1.2) {
      await sleep(Math.min(ms, POLL_MS_MAX));
    }
    if (this.#state !== "writing" || current.hasLostPut) return false;
    // `transactionSync` takes the lock that the waiting writer thread has released, and wakes the
    // thread afterwards.
    this.#environment.root.transactionSync(() => {
      assert(current.isDone, "lmdb: the thread must wait while its transaction is joined");
      const next = nextSlice();
      next.pointTo(this.#aborting);
      current.pointTo(next);
      current.release();
      this.#slices = [current, next];
    }, JOIN as lmdb.TransactionFlags);
    return true;
  }
}

/**
 * Writes the operations (operation.ts) in one transaction, and resolves when the transaction is
 * durable. `lastOperation` is called when all others are written, and its reads see them. No other
 * write transaction may begin on this thread meanwhile. Rejects with LMDB's error.
 */
export async function writeTransaction(
  environment: Environment,
  operations: AsyncIterable<readonly Buffer[]> | Iterable<readonly Buffer[]>,
  lastOperation: () => Buffer,
): Promise<void> {
  if (!isMainThread) {
    const parts = (await Array.fromAsync(operations)).flat();
    return writeOnThisThread(environment, parts, lastOperation);
  }
  assert(!running.has(environment), "lmdb: a store must have one write transaction at a time");
  const { env } = environment.root as unknown as Native;
  const before = env.info().lastTxnId;
  const transaction = new Transaction(environment);
  if (running.size === 0) process.on("exit", abortAll);
  running.set(environment, transaction);
  let code: number;
  try {
    let isSound = true;
    for await (const parts of operations) isSound &&= await transaction.write(parts);
    if (isSound) await transaction.commit(lastOperation);
  } finally {
    transaction.abort();
    code = await transaction.ended;
    running.delete(environment);
    if (running.size === 0) process.off("exit", abortAll);
  }
  if (code !== 0) throwError(code);
  assert(transaction.isComplete, "lmdb: an aborted transaction must not be committed");
  assert(env.info().lastTxnId === before + 1, "lmdb: a batch must be exactly one transaction");
}

/**
 * For a member in a worker thread. A worker can be terminated at any point, without an "exit"
 * event, and its end would then wait forever for a writer thread that waits for the next slice.
 */
function writeOnThisThread(
  { root, tables }: Environment,
  parts: readonly Buffer[],
  lastOperation: () => Buffer,
): void {
  const databases = TABLE_NAMES.map((name) => tables.get(name));
  const write = (part: Buffer): void => {
    for (let at = 0; at < part.length;) {
      const { table, isDelete, isAppended, keyAt, valueAt, end } = readOperation(part, at);
      const database = databases[table];
      assert(end <= part.length && database !== undefined, "lmdb: malformed operation");
      const key = part.subarray(keyAt, valueAt);
      if (isDelete) database.removeSync(key);
      else {
        const isPut: unknown = database.putSync(key, part.subarray(valueAt, end), {
          append: isAppended,
        });
        assert(isPut !== false, "lmdb: an appended key must be the greatest of its table");
      }
      at = end;
    }
  };
  root.transactionSync(() => {
    for (const part of parts) write(part);
    write(lastOperation());
  });
}

function throwError(code: number): never {
  try {
    return nativeAddon.lmdbError(code);
  } catch (error) {
    const [detail] = FAILED_WRITE.exec(errorText(error)) ?? [];
    if (detail === undefined) throw error;
    // End the error message that LMDB printed without a newline, so the next log line is intact.
    process.stderr.write("\n");
    // A transaction of over 1 GiB writes pages before it commits. If such a write fails, later
    // operations overwrite the system's error code, so report EIO.
    throw code > 0 ? error : new BackendFailed(`disk error: ${detail}`, "EIO", error);
  }
}
