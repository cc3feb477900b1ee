/**
 * Defines `Ready`, the batch of work that Raft hands to its caller: entries to write, messages to
 * send, entries to apply and reads to answer.
 */
import { type Entry, type HardState, type Message, MessageType, type Snapshot } from "#wire";
import type { Evidence, ReadState, RaftRole } from "./types.ts";

export interface SoftState {
  readonly lead: bigint;
  readonly role: RaftRole;
}

/**
 * One batch of work. In synchronous mode the driver
 * 1. makes `hardState`, `entries` and `snapshot` durable, with a sync if `mustSync` (RA-04);
 * 2. sends `messages` (a leader's MsgApp may go before 1 ends: thesis 10.2.1);
 * 3. restores `snapshot`, applies `committedEntries`, calls `applyConfChange` for each change;
 * 4. calls `advance()`.
 *
 * With asynchronous storage writes, the messages to APPEND_THREAD and APPLY_THREAD carry steps 1
 * and 3, and their responses report completion. All other messages may be sent immediately.
 *
 * Ownership: the driver owns the Ready. Entries and buffers are shared and must not be modified.
 */
export interface Ready {
  /** This node's role and leader; undefined if unchanged. They need not be persisted. */
  readonly softState: SoftState | undefined;
  /** The term, vote and commit index to persist; undefined if unchanged. */
  readonly hardState: HardState | undefined;
  /** Reads that may be answered once their index is applied. */
  readonly readStates: readonly ReadState[];
  /** Entries that must be made durable before `messages` are sent. */
  readonly entries: Entry[];
  readonly snapshot: Snapshot | undefined;
  readonly committedEntries: Entry[];
  readonly messages: Message[];
  /** Whether the write needs an fsync. A change to the commit index alone does not (RA-04). */
  readonly mustSync: boolean;
  readonly evidence: readonly Evidence[];
}

export function sameHardState(a: HardState, b: HardState): boolean {
  return a.term === b.term && a.vote === b.vote && a.commit === b.commit;
}

/** Whether a change of hard state, or entries, has to reach the disk before anything is sent. */
export function needsSync(before: HardState, after: HardState, entryCount: number): boolean {
  return entryCount > 0 || before.vote !== after.vote || before.term !== after.term;
}

/**
 * Drops each append acknowledgement that is made redundant by a later acknowledgement to the same
 * member in the same term (RA-03). Rejections are kept, because each carries a hint for the leader.
 */
export function withoutCoveredAcks(messages: readonly Message[]): readonly Message[] {
  if (messages.findIndex(isAck) === messages.findLastIndex(isAck)) return messages;
  const kept: Message[] = [];
  const last = new Map<bigint, Message>();
  for (let at = messages.length - 1; at >= 0; at -= 1) {
    const message = messages[at] as Message;
    if (isAck(message)) {
      const later = last.get(message.to);
      const isCovered =
        later !== undefined && later.term === message.term && later.index >= message.index;
      if (isCovered) continue;
      last.set(message.to, message);
    }
    kept.push(message);
  }
  return kept.reverse();
}

function isAck(message: Message): boolean {
  return message.type === MessageType.APP_RESP && !message.reject;
}
