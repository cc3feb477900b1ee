/**
 * Serves Lease.LeaseKeepAlive streams. If this member stalls, its pending renewals are sent again
 * through a peer. That is safe because renewing a lease twice is harmless.
 */
import { Code, type EtcdError, errors } from "#errors";
import type { ClientCall, ServerStream } from "#grpc";
import {
  decodeHeaderOf,
  decodeLeaseKeepAliveRequest,
  decodeLeaseKeepAliveResponse,
  encodeLeaseKeepAliveRequest,
  encodeLeaseKeepAliveResponse,
  marshal,
} from "#wire";
import { attempt, headerOf, refuseCall, type RpcContext } from "./context.ts";
import type { MovableStream } from "./failover/failover.ts";
import type { PeerLink } from "./failover/peer-link.ts";
import { retriesNoConnection } from "./failover/retries.ts";
import { holdOpen } from "./open-calls.ts";

/**
 * The unanswered renewals that every stream may have. Beyond them, reading from the stream pauses
 * unless the member has capacity for more. A renewal's timeout starts when it is read.
 */
const PENDING_MIN = 32;

interface Renewal {
  readonly id: bigint;
  readonly sinceMs: number;
  /** Whether this member is sending the renewal to the leader itself, not through a peer. */
  isAskedHere: boolean;
  forwarded: { readonly link: PeerLink; readonly remote: ClientCall } | undefined;
}

export function keepAlive(context: RpcContext, call: ServerStream): void {
  if (holdOpen(context, call) !== undefined)
    context.failover.track(call, new KeepAliveCall(context, call));
}

class KeepAliveCall implements MovableStream {
  readonly #context: RpcContext;
  readonly #call: ServerStream;
  /** The renewals that have not been answered yet, oldest first. */
  readonly #pending = new Set<Renewal>();
  #isHalfClosed = false;
  /** Set while the client is not reading its responses. */
  #isFull = false;

  constructor(context: RpcContext, call: ServerStream) {
    this.#context = context;
    this.#call = call;
    call.onMessage = (bytes) => {
      const { id } = decodeLeaseKeepAliveRequest(bytes);
      const sinceMs = context.clock.monotonicMs();
      const renewal = { id, sinceMs, isAskedHere: false, forwarded: undefined };
      this.#pending.add(renewal);
      if (!this.#hasCapacity()) call.pauseMessages();
      this.#ask(renewal);
    };
    call.onDrain = () => {
      this.#isFull = false;
      this.#goOn();
    };
    call.onHalfClose = () => {
      this.#isHalfClosed = true;
      this.#goOn();
    };
    call.atEnd(() => {
      for (const { forwarded } of this.#pending) forwarded?.remote.cancel();
      this.#pending.clear();
    });
  }

  get isForwarded(): boolean {
    return this.#context.failover.linkFor(this.#call) !== undefined;
  }

  check(): number {
    const { clock, failover, member, heartbeatMs } = this.#context;
    const call = this.#call;
    for (const renewal of [...this.#pending])
      attempt(this.#context, call, () => this.#ask(renewal));
    // Redirect only if a renewal is overdue: the leader can still answer renewals while this
    // member's disk hangs.
    const overdueMs = clock.monotonicMs() - member.serving.thresholdTicks * heartbeatMs;
    const isOverdue = this.#pending.values().some(({ sinceMs }) => sinceMs <= overdueMs);
    if (isOverdue && retriesNoConnection(call)) failover.redirectStream(call, true);
    return 0;
  }

  #ask(renewal: Renewal): void {
    const { access, failover, member } = this.#context;
    const call = this.#call;
    if (call.isOver) return;
    const link = failover.linkFor(call);
    if (link !== undefined)
      return void (link === renewal.forwarded?.link || this.#forward(renewal, link));
    // Do not send the renewal twice. On a quarantined member, which cannot check permissions, wait
    // for a peer to forward to; gate.ts ends the stream if no peer is found.
    if (renewal.isAskedHere || (member.isQuarantined && failover.keeps(call))) return;
    if (member.servingReport.onlyForwards) throw errors.NoConnection;
    access.requireLeases(call, "write", [renewal.id]);
    renewal.isAskedHere = true;
    // The response header has the revision from before the renewal (LE-04).
    const revision = Math.max(member.currentRevision, failover.forwarder.seen.ofHost(call));
    member.leases.keepAlive(renewal.id, {
      done: (ttlSeconds) =>
        attempt(this.#context, call, () => this.#answer(renewal, revision, ttlSeconds)),
      refused: (error) => this.#refused(renewal, error),
    });
  }

  #refused(renewal: Renewal, error: EtcdError): void {
    renewal.isAskedHere = false;
    if (renewal.forwarded === undefined && this.#pending.has(renewal)) {
      refuseCall(this.#context, this.#call, error);
    }
  }

  #forward(renewal: Renewal, link: PeerLink): void {
    const { forwarder } = this.#context.failover;
    renewal.forwarded?.remote.cancel();
    const remote = forwarder.open(link, this.#call);
    renewal.forwarded = { link, remote };
    remote.onMessage = (bytes) => {
      const header = decodeHeaderOf(bytes);
      const { ttlSeconds } = decodeLeaseKeepAliveResponse(bytes);
      forwarder.seen.add(this.#call, header.revision);
      this.#answer(renewal, header.revision, ttlSeconds);
    };
    remote.onEnd = (code, message) => {
      renewal.forwarded = undefined;
      // Fail the stream only if the peer rejected the renewal. After a connection failure or
      // Unavailable, the next `check` retries it.
      const isDenied =
        remote.trailers !== undefined && code !== Code.OK && code !== Code.UNAVAILABLE;
      if (isDenied) this.#call.fail(code, message);
    };
    remote.send(marshal(encodeLeaseKeepAliveRequest, { id: renewal.id }));
    remote.halfClose();
  }

  #answer(renewal: Renewal, revision: number, ttlSeconds: number): void {
    if (!this.#pending.delete(renewal)) return;
    const { member, writer } = this.#context;
    writer.reset();
    encodeLeaseKeepAliveResponse(writer, headerOf(member, revision), {
      id: renewal.id,
      ttlSeconds,
    });
    if (!this.#call.send(writer.view())) {
      this.#isFull = true;
      this.#call.pauseMessages();
    }
    this.#goOn();
  }

  #hasCapacity(): boolean {
    if (this.#pending.size < PENDING_MIN) return true;
    // The member counts only the renewals that it sends to the leader itself.
    const { member } = this.#context;
    return member.leases.hasCapacityForRenewals && !member.isQuarantined && !this.isForwarded;
  }

  #goOn(): void {
    if (!this.#isFull && this.#hasCapacity()) this.#call.resumeMessages();
    if (this.#isHalfClosed && this.#pending.size === 0) this.#call.end();
  }
}
