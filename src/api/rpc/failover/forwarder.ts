/**
 * Forwards a client's call to another member, with that client's identity and credentials.
 *
 * Invariant: a forwarded write is retried only if the other member has confirmed that the write had
 * no effect.
 */
import { Code, errors } from "#errors";
import type { ClientCall, ServerCall, ServerStream } from "#grpc";
import { identityOfPeer } from "#io";
import { tokenOf } from "../access.ts";
import { InternalCall } from "../caller-client.ts";
import type { RpcOptions } from "../options.ts";
import { addIncarnation, failCall } from "../status.ts";
import type { PeerLink } from "./peer-link.ts";
import {
  CHAIN_FIELD,
  decodeField,
  encodeField,
  ORIGIN_FIELD,
  originOf,
  SESSION,
  SESSION_FIELD,
} from "./protocol.ts";
import { ResponseRelay } from "./response-relay.ts";

/** The client's metadata that the serving member needs. */
const PASSED_FIELDS = ["token", "authorization", "grpcgateway-accept"];
/**
 * The size limit of a forwarded metadata value, so that a client cannot exceed the link's header
 * limit. Every valid token fits.
 */
export const FIELD_BYTES_MAX = 16 * 1024;
/**
 * The most clients that are tracked as having seen forwarded responses. Beyond this limit, every
 * client is assumed to have seen them.
 */
const CLIENTS_MAX = 10_000;

export class Forwarder {
  /** Calls and streams that were forwarded. */
  count = 0;
  readonly #options: RpcOptions;
  /** The highest revision in a forwarded response. */
  #revision = 0;
  /** The clients that may have seen `#revision`, identified by certificate or by host. */
  readonly #clients = new Set<string>();

  constructor(options: RpcOptions) {
    this.#options = options;
  }

  /**
   * The highest revision that the call's client may have seen through forwarding. The local store
   * may not have reached it yet.
   */
  revisionSeenBy(call: ServerCall): number {
    const { size } = this.#clients;
    const isAmong =
      size >= CLIENTS_MAX || (size > 0 && this.#clients.has(identityOfPeer(call.peer)));
    return originOf(call)?.revision ?? (isAmong ? this.#revision : 0);
  }

  /**
   * Clears the tracked clients if the local store has reached the highest forwarded revision. Call
   * it only while no forwarded call is in progress.
   */
  forgetClientsIfCurrent(): void {
    const isCurrent = this.#options.member.currentRevision >= this.#revision;
    if (isCurrent && this.#clients.size > 0) this.#clients.clear();
  }

  readonly sawRevision = (revision: number): void => {
    this.#revision = Math.max(this.#revision, revision);
  };

  /** Opens a call to the peer, with the method, credentials and deadline of the client's `call`. */
  open(link: PeerLink, call: ServerCall): ClientCall {
    const { member, clock, trustsCertificates } = this.#options;
    const { address, isTls, certificateCommonName } = call.peer;
    const token = tokenOf(call) ?? "";
    const owner = member.auth.ownerOf(token);
    const origin = encodeField({
      address,
      isTls,
      commonName: certificateCommonName,
      trustsCertificate: trustsCertificates,
      identity: call.identity,
      session: owner && { token, owner },
      isStep: call instanceof InternalCall,
      revision: Math.max(this.#revision, member.isQuarantined ? 0 : member.currentRevision),
      statusMs: link.status?.sentMs ?? 0,
    });
    const metadata = [ORIGIN_FIELD, origin];
    const chain = this.#options.certificates?.chainOf(call.peer) ?? "";
    if (chain !== "") metadata.push(CHAIN_FIELD, chain);
    for (const name of PASSED_FIELDS) {
      const value = call.metadata(name)?.slice(0, FIELD_BYTES_MAX);
      // HTTP/2 forbids these characters in a field, but the JSON gateway's tokens can hold them.
      if (value !== undefined) metadata.push(name, value.replace(/[^ -~]/g, "?").trim());
    }
    // An internal call has no deadline: it may create a lock's key, and the handler needs the
    // response to delete that key, even after the client has given up.
    const deadlineMs = call instanceof InternalCall ? Number.POSITIVE_INFINITY : call.deadlineMs;
    const timeoutMs = Math.max(1, deadlineMs - clock.monotonicMs());
    this.count += 1;
    if (this.#clients.size < CLIENTS_MAX) this.#clients.add(identityOfPeer(call.peer));
    return link.stream(call.path, { metadata, ...(Number.isFinite(timeoutMs) && { timeoutMs }) });
  }

  /**
   * Forwards a call that has a single request. If forwarding fails and a retry is safe, `again` is
   * called and the client's call stays open. Canceling the returned call also retries a read.
   */
  relay(
    link: PeerLink,
    call: ServerStream,
    request: Buffer,
    isWrite: boolean,
    again: () => void,
  ): ClientCall {
    const { member } = this.#options;
    const remote = this.open(link, call);
    const responses = new ResponseRelay(call, member.id, this.sawRevision);
    addIncarnation(this.#options, call);
    // Detach the audit hook here, because the serving member writes the call's audit line.
    const { onStatus } = call;
    call.onStatus = undefined;
    call.onDrain = () => remote.resumeMessages();
    call.atEnd(() => remote.cancel());
    remote.onHeaders = () => {
      const session = decodeField(SESSION, remote.headers?.get(SESSION_FIELD));
      if (session !== undefined) member.auth.adopt(session.token, session.owner);
    };
    remote.onData = (chunk) => void (responses.push(chunk) || remote.pauseMessages());
    remote.onEnd = (code, message) => {
      if (call.isOver) return;
      if (code === Code.OK) return call.end();
      const isRefused = remote.isUnprocessed || message === errors.NoConnection.message;
      const isLost = remote.trailers === undefined && code !== Code.DEADLINE_EXCEEDED;
      if (!isRefused && !isLost) return call.fail(code, message);
      if (isRefused) link.refused();
      if (call.hasResponded || (isWrite && !isRefused)) {
        return failCall(call, errors.TimeoutDueToConnectionLost);
      }
      call.onStatus = onStatus;
      call.onDrain = undefined;
      again();
    };
    remote.send(request);
    remote.halfClose();
    return remote;
  }
}
