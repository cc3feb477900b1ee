/**
 * Forwards a client's call to another member, with that client's identity and credentials.
 *
 * Invariant: a forwarded write is retried only if the other member has confirmed that the write had
 * no effect.
 */
import { Code, errors } from "#errors";
import type { ClientCall, ServerCall, ServerStream } from "#grpc";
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
  SESSION,
  SESSION_FIELD,
} from "./protocol.ts";
import { RepeatedEvents } from "./repeated-events.ts";
import { ResponseRelay } from "./response-relay.ts";
import { SeenRevisions } from "./seen-revisions.ts";

/** The client's metadata that the serving member needs. */
const PASSED_FIELDS = ["token", "authorization"];
/** Marks a call of the JSON gateway. Its value is not used, so it is not passed on. */
const GATEWAY_FIELD = "grpcgateway-accept";
/**
 * The size limit of a forwarded metadata value, so that a client cannot exceed the link's header
 * limit. Every valid token fits.
 */
export const FIELD_BYTES_MAX = 16 * 1024;

export class Forwarder {
  /** Calls and streams that were forwarded. */
  count = 0;
  readonly seen = new SeenRevisions();
  readonly repeats = new RepeatedEvents();
  readonly #options: RpcOptions;

  constructor(options: RpcOptions) {
    this.#options = options;
  }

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
      revision: Math.max(this.seen.highest, member.isQuarantined ? 0 : member.currentRevision),
      statusMs: link.status?.sentMs ?? 0,
    });
    const metadata = [ORIGIN_FIELD, origin];
    const chain = this.#options.certificates?.chainOf(call.peer) ?? "";
    if (chain !== "") metadata.push(CHAIN_FIELD, chain);
    if (call.metadata(GATEWAY_FIELD) !== undefined) metadata.push(GATEWAY_FIELD, "*/*");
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
    again: (isUnsupported: boolean) => void,
  ): ClientCall {
    const { member } = this.#options;
    const remote = this.open(link, call);
    const responses = new ResponseRelay(call, member.id, (revision) =>
      this.seen.add(call, revision),
    );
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
      // A peer of another release may accept fewer methods.
      const isUnsupported = code === Code.UNIMPLEMENTED && remote.trailers !== undefined;
      const isRefused =
        isUnsupported || remote.isUnprocessed || message === errors.NoConnection.message;
      const isLost = remote.trailers === undefined && code !== Code.DEADLINE_EXCEEDED;
      if (!isRefused && !isLost) return call.fail(code, message);
      if (isRefused && !isUnsupported) link.refused();
      if (call.hasResponded || (isWrite && !isRefused)) {
        return failCall(call, errors.TimeoutDueToConnectionLost);
      }
      call.onStatus = onStatus;
      call.onDrain = undefined;
      again(isUnsupported);
    };
    remote.send(request);
    remote.halfClose();
    return remote;
  }
}
