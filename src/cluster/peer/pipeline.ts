/**
 * Sends messages as single POSTs (PE-03) when there is no stream to the peer (PE-36).
 *
 * Only one connection is used until the peer is known to be running, because a proxy in front of a
 * stopped member may accept connections and leave them waiting. A running peer needs several
 * connections: etcd answers a proposal only when it has a leader, so votes must be able to overtake
 * a waiting proposal.
 */
import { assert, type Counter } from "#base";
import { formatId } from "#datadir";
import { readAll, statusText } from "#io";
import {
  decodeRaftMessage,
  EntryType,
  encodeRaftMessage,
  marshal,
  type Message,
  MessageType,
} from "#wire";
import { type Context, type Identity, reasonOf, requestHeaders } from "./context.ts";
import {
  FORWARDED_BYTES_MAX,
  PIPELINE_BYTES_MAX,
  PIPELINE_QUEUE_MAX,
  PIPELINE_WORKERS,
} from "./limits.ts";
import type { UrlPicker } from "./url-picker.ts";

export interface PipelineOptions {
  readonly id: bigint;
  readonly picker: UrlPicker;
  readonly sentBytes: Counter;
  readonly sentFailures: Counter;
  /** Whether a stream from the peer is up. */
  readonly isActive: () => boolean;
  readonly onUnreachable: () => void;
  readonly onRemoved: () => void;
}

type PipelineContext = Identity &
  Pick<Context, "http" | "logger" | "dialTimeoutMs" | "readTimeoutMs">;

interface Queued {
  readonly bytes: Buffer;
  readonly isProposal: boolean;
  /**
   * The type of message that replaces this message in the queue. Set only for a response that a
   * later response of the same type makes redundant.
   */
  readonly supersededBy: number | undefined;
}

export class Pipeline {
  readonly #context: PipelineContext;
  readonly #options: PipelineOptions;
  readonly #stop = new AbortController();
  #queue: Queued[] = [];
  #bytes = 0;
  #busy = 0;
  /** Whether the last POST succeeded and the pipeline has not been idle since. */
  #isAnswering = false;
  #lastWarning = "";

  constructor(context: PipelineContext, options: PipelineOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** Queues a message to be POSTed. Returns false, and drops it, if the queue is full. */
  send(message: Message): boolean {
    if (this.#queue.length >= PIPELINE_QUEUE_MAX || this.#bytes >= PIPELINE_BYTES_MAX) return false;
    const bytes = marshal(encodeRaftMessage, message);
    const { type, reject } = message;
    const isCumulative =
      type === MessageType.HEARTBEAT_RESP || (type === MessageType.APP_RESP && !reject);
    const isProposal = type === MessageType.PROP || type === MessageType.BOUND_PROP;
    const queued = { bytes, isProposal, supersededBy: isCumulative ? type : undefined };
    // A heartbeat response or successful append response replaces any queued response of the same
    // type, which it makes redundant. POSTs are slow, so responses would otherwise fill the queue
    // and crowd out proposals, which Raft does not resend.
    const at = isCumulative ? this.#queue.findIndex((one) => one.supersededBy === type) : -1;
    if (at < 0) this.#queue.push(queued);
    else this.#bytes -= (this.#queue.splice(at, 1, queued)[0] as Queued).bytes.length;
    this.#bytes += bytes.length;
    this.#addWorkers();
    return true;
  }

  #addWorkers(): void {
    const workersMax = this.#isAnswering || this.#options.isActive() ? PIPELINE_WORKERS : 1;
    while (this.#busy < workersMax && this.#queue.length > 0) void this.#work();
  }

  stop(): void {
    this.#queue = [];
    this.#bytes = 0;
    this.#stop.abort();
  }

  async #work(): Promise<void> {
    this.#busy += 1;
    for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) {
      const body = next.isProposal ? this.#withoutAbandoned(next.bytes) : next.bytes;
      if (body !== undefined) {
        const posting = this.#post(body);
        this.#addWorkers();
        this.#isAnswering = await posting;
      }
      this.#bytes -= Math.min(this.#bytes, next.bytes.length);
    }
    this.#busy -= 1;
    if (this.#busy === 0) this.#isAnswering = false;
    assert(this.#busy > 0 || this.#bytes === 0, "an idle pipeline must count no bytes");
  }

  /**
   * Removes from an encoded proposal the entries that no client is waiting for any more. A proposal
   * can stay queued for many dial timeouts. Returns undefined if no entry is left.
   */
  #withoutAbandoned(bytes: Buffer): Buffer | undefined {
    const { handler } = this.#context;
    const message = decodeRaftMessage(bytes);
    const entries = message.entries.filter(
      ({ type, data }) => type !== EntryType.NORMAL || handler.isAbandoned?.(data) !== true,
    );
    if (entries.length === message.entries.length) return bytes;
    return entries.length === 0 ? undefined : marshal(encodeRaftMessage, { ...message, entries });
  }

  /** POSTs one encoded message, and resolves to whether the peer accepted it. */
  async #post(body: Buffer): Promise<boolean> {
    const { dialTimeoutMs, http, readTimeoutMs } = this.#context;
    const { onRemoved, onUnreachable, picker, sentBytes, sentFailures } = this.#options;
    const url = picker.pick();
    try {
      if (url === undefined) throw new Error("the member has no peer URL");
      const answer = await http.request({
        method: "POST",
        url,
        target: "/raft",
        headers: { ...requestHeaders(this.#context), "content-type": "application/protobuf" },
        body,
        connectTimeoutMs: dialTimeoutMs,
        answerTimeoutMs: readTimeoutMs,
        signal: this.#stop.signal,
        // Never retry the POST: a proposal that arrived before the connection broke would be
        // applied twice.
        isSentOnce: true,
      });
      const text = await readAll(answer.body, FORWARDED_BYTES_MAX, readTimeoutMs);
      if (answer.status === 204 || answer.status === 200) {
        this.#lastWarning = "";
        sentBytes.add(body.length);
        return true;
      }
      if (isRemoval(answer.status, text.toString("utf8"))) onRemoved();
      throw new Error(statusText(answer.status, text));
    } catch (error) {
      if (this.#stop.signal.aborted) return false;
      sentFailures.add();
      if (url !== undefined) picker.unreachable(url);
      this.#warnOnce(reasonOf(error));
      onUnreachable();
      return false;
    }
  }

  #warnOnce(reason: string): void {
    if (reason === this.#lastWarning) return;
    this.#lastWarning = reason;
    this.#context.logger.warn("cannot send a message", {
      "remote-peer-id": formatId(this.#options.id),
      error: reason,
    });
  }
}

/**
 * Whether a response says that this member was removed: 410 (PE-20), or 403 (PE-23) with "removed".
 * Any other 403 may come from a proxy or another member.
 */
export function isRemoval(status: number, text: string): boolean {
  return status === 410 || (status === 403 && text.includes("removed"));
}
