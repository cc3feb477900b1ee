/**
 * A follower that the quorum did not need receives entries that are already committed. Nothing
 * waits for its acknowledgement, so that leaves with its next message, at the latest with the
 * response to a heartbeat. To Raft this is a delay in the network (docs/design/replication.md).
 */
import type { RawNode } from "#raft";
import { type Message, MessageType } from "#wire";
import { LATE_ACK_APPENDS_MAX, LATE_ACK_BYTES_MAX } from "../limits.ts";

/**
 * Whether the leader `node` can do without a prompt acknowledgement of the log up to the end of
 * this append. One without entries may reach a follower that is still writing earlier ones.
 */
export function mayAckLate({ raft }: RawNode, { to, index, entries, commit }: Message): boolean {
  if (commit < index + entries.length) return false;
  const progress = raft.tracker.progress(to);
  // Probing, promotion and leadership transfer wait for the match index.
  if (progress?.state !== "replicate" || progress.isLearner || raft.leadTransferee === to) {
    return false;
  }
  const { count, bytes, isFull } = progress.inflights;
  return count > 0 && count <= LATE_ACK_APPENDS_MAX && bytes <= LATE_ACK_BYTES_MAX && !isFull;
}

/** The follower's side. */
export class LateAcks {
  readonly #transmit: (message: Message) => void;
  /** The last index of the newest append, if its acknowledgement may be late; otherwise -1. */
  #lateIndex = -1;
  #held: Message | undefined;

  constructor(transmit: (message: Message) => void) {
    this.#transmit = transmit;
  }

  received(append: Message): void {
    this.#lateIndex = append.mayAckLate ? append.index + append.entries.length : -1;
  }

  /** Transmits messages in order, except that it holds back one acknowledgement. */
  send(message: Message): void {
    const held = this.#held;
    const isAck = message.type === MessageType.APP_RESP && !message.reject;
    const isLate = isAck && message.index === this.#lateIndex;
    this.#held = isLate ? message : undefined;
    if (held !== undefined && !(isAck && covers(message, held))) this.#transmit(held);
    if (!isLate) this.#transmit(message);
  }
}

function covers(ack: Message, earlier: Message): boolean {
  return ack.to === earlier.to && ack.term === earlier.term && ack.index >= earlier.index;
}
