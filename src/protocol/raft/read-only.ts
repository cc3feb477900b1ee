/** Reads that wait until a quorum confirms that the leader still leads (thesis 6.4). */
import { readUint64Be, writeUint64Be } from "#base";
import type { Message } from "#wire";
import { type Acknowledged, jointCommitted, type JointVoters } from "./quorum.ts";

/**
 * A read confirmed by a quorum. `request` is its ReadIndex message. The read may be served once the
 * log is applied up to `index`.
 */
export interface ConfirmedRead {
  readonly request: Message;
  readonly index: number;
}

const CONTEXT_BYTES = 24;
const REQUEST_BYTES = 16;

/**
 * A unique context for `RawNode.readIndex`: a random per-process ID (`epoch`) and a sequence
 * number. An etcd leader before 3.7 treats two reads with the same context as one.
 */
export function readRequestContext(epoch: bigint, sequence: number): Buffer {
  const context = Buffer.allocUnsafe(REQUEST_BYTES);
  writeUint64Be(context, epoch, 0);
  writeUint64Be(context, BigInt(sequence), 8);
  return context;
}

/**
 * Tracks the linearizable reads that wait for a quorum to confirm this node's leadership. Each read
 * starts a numbered heartbeat round. Heartbeats carry the number in their context field, and
 * responses echo it. A response confirms its round and all earlier rounds.
 *
 * The context also has a random ID of this process (`epoch`) and the term. So a delayed response,
 * or one from an earlier term or process, never confirms a current read, whatever IDs the callers
 * choose for their requests.
 *
 * Invariant: `#pending` is in ascending order of rounds; its length is at most `#pendingMax`.
 */
export class ReadOnly implements Acknowledged {
  readonly #id: bigint;
  readonly #epoch: bigint;
  readonly #pendingMax: number;
  #term = 0;
  #round = 0;
  #context: Buffer = Buffer.alloc(0);
  #pending: { readonly round: number; readonly read: ConfirmedRead }[] = [];
  /** The highest heartbeat round that each member has acknowledged. */
  readonly #answered = new Map<bigint, number>();

  constructor(options: {
    readonly id: bigint;
    readonly epoch: bigint;
    readonly pendingMax: number;
  }) {
    this.#id = options.id;
    this.#epoch = options.epoch;
    this.#pendingMax = options.pendingMax;
  }

  get pendingCount(): number {
    return this.#pending.length;
  }

  get isFull(): boolean {
    return this.#pending.length >= this.#pendingMax;
  }

  /** Drops all pending reads. Their callers see the leader change and retry. */
  reset(term: number): void {
    this.#term = term;
    this.#pending = [];
    this.#answered.clear();
    this.#context = Buffer.alloc(0);
  }

  /**
   * Queues a read at commit index `index`, and starts a new heartbeat round to confirm it. Returns
   * false if too many reads are pending.
   */
  add(index: number, request: Message): boolean {
    if (this.isFull) return false;
    this.#round += 1;
    this.#pending.push({ round: this.#round, read: { request, index } });
    const context = Buffer.allocUnsafe(CONTEXT_BYTES);
    writeUint64Be(context, this.#epoch, 0);
    writeUint64Be(context, BigInt(this.#term), 8);
    writeUint64Be(context, BigInt(this.#round), 16);
    this.#context = context;
    return true;
  }

  /**
   * The context to send with heartbeats, which identifies the newest round. Empty if no read waits.
   */
  heartbeatContext(): Buffer {
    return this.#context;
  }

  /** Records a heartbeat response, unless it answers an earlier process or another term. */
  noteAnswer(from: bigint, context: Buffer): void {
    if (context.length !== CONTEXT_BYTES || this.#pending.length === 0) return;
    // A context's first 16 bytes, the process's random ID and the term, must match ours.
    if (context.compare(this.#context, 0, 16, 0, 16) !== 0) return;
    const round = Number(readUint64Be(context, 16));
    if (round > this.#round) return;
    if (round > (this.#answered.get(from) ?? 0)) this.#answered.set(from, round);
  }

  /**
   * The last heartbeat round that member `id` acknowledged. For the leader itself, this is always
   * the newest round.
   */
  acknowledged(id: bigint): number | undefined {
    return id === this.#id ? this.#round : this.#answered.get(id);
  }

  /** Takes the reads that a quorum has confirmed, oldest first. */
  takeConfirmed(voters: JointVoters): ConfirmedRead[] {
    const confirmed = jointCommitted(voters, this);
    const reads: ConfirmedRead[] = [];
    for (const { round, read } of this.#pending) {
      if (round > confirmed) break;
      reads.push(read);
    }
    if (reads.length > 0) this.#pending = this.#pending.slice(reads.length);
    if (this.#pending.length === 0) this.#context = Buffer.alloc(0);
    return reads;
  }
}
