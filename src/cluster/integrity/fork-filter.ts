/**
 * Keeps two histories of one incarnation apart, as after a majority was rolled back and took
 * writes. Their logs can have different entries at the same term and index, which Raft would not
 * notice.
 *
 * Handshakes, votes and snapshots carry the sender's lineage, and no entry is accepted before a
 * handshake (rollback-detector.ts). A forked peer's messages reach neither Raft nor the rollback
 * detector, whose watermarks would take a working cluster out of service.
 */
import { abridged, areForked, LINEAGE } from "#lineage";
import { boolean, type Infer, object, parseAs } from "#schema";
import { emptyRaftMessage, type Message, MessageType } from "#wire";
import { MEMBERS_MAX } from "./watermarks.ts";

const { HELLO, HELLO_RESP, PRE_VOTE, PRE_VOTE_RESP, VOTE, VOTE_RESP } = MessageType;
const VOTING: ReadonlySet<number> = new Set([PRE_VOTE, PRE_VOTE_RESP, VOTE, VOTE_RESP]);
/** A vote carries no more spans than this, so that it needs no extra round trip. */
const VOTE_SPANS_MAX = 64;

/** What a member tells its peers about its data. */
export type History = Infer<typeof HISTORY>;
const HISTORY = object({ lineage: LINEAGE, hasLeader: boolean });

/** Undefined for etcd and for releases before 0.6.0, which send none. */
export function parseHistory(json: string | undefined): History | undefined {
  return json === undefined ? undefined : parseAs(HISTORY, json);
}

export interface ForkFilterOptions {
  readonly id: bigint;
  /** With the writes that this member knows to be committed. */
  readonly own: () => History;
  readonly send: (message: Message) => void;
  /** Called for each message that shows its sender to be forked. */
  readonly onFork: (peer: bigint, theirs: History) => void;
}

export class ForkFilter {
  readonly #options: ForkFilterOptions;
  readonly #forked = new Set<bigint>();

  constructor(options: ForkFilterOptions) {
    this.#options = options;
  }

  /** Attaches this member's lineage where it is due. False if the message must not be sent. */
  sends(message: Message): boolean {
    const { type, to } = message;
    if (type === HELLO || type === HELLO_RESP) {
      message.history = JSON.stringify(this.#options.own());
      return true;
    }
    if (VOTING.has(type)) {
      const own = this.#options.own();
      message.history = JSON.stringify({ ...own, lineage: abridged(own.lineage, VOTE_SPANS_MAX) });
    }
    return !this.#isForked(to);
  }

  /** Whether Raft and the rollback detector may see an incoming message. */
  takes({ type, from, history }: Message): boolean {
    const { id, own, send, onFork } = this.#options;
    const theirs = parseHistory(history);
    if (theirs === undefined || !areForked(own().lineage, theirs.lineage)) {
      // The peer has started again with other data.
      if (type === HELLO || type === HELLO_RESP) this.#forked.delete(from);
      return !this.#isForked(from);
    }
    if (this.#forked.size < MEMBERS_MAX) this.#forked.add(from);
    if (type === HELLO) {
      const response = { ...emptyRaftMessage(), type: HELLO_RESP, from: id, to: from };
      send({ ...response, history: JSON.stringify(own()) });
    }
    onFork(from, theirs);
    return false;
  }

  #isForked(peer: bigint): boolean {
    return this.#forked.size > 0 && this.#forked.has(peer);
  }
}
