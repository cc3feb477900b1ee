/**
 * Makes a client's call on another member, in that client's name.
 *
 * Invariant: a write is handed back only if the other member has proved that it had no effect.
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
/** Keeps a client from exceeding the link's limit on headers. No valid token is longer. */
const FIELD_BYTES_MAX = 16 * 1024;
/** If exceeded: every client counts as one whose calls were forwarded. */
const CLIENTS_MAX = 10_000;

export class Forwarder {
  /** Calls and streams that were forwarded. */
  count = 0;
  readonly #options: RpcOptions;
  /** The highest revision in a forwarded response. */
  #revision = 0;
  /** The certificates or hosts of the clients that may have seen it. */
  readonly #clients = new Set<string>();

  constructor(options: RpcOptions) {
    this.#options = options;
  }

  /** The call's client may have seen this revision, although the store does not have it yet. */
  revisionSeenBy(call: ServerCall): number {
    const { size } = this.#clients;
    const isAmong =
      size >= CLIENTS_MAX || (size > 0 && this.#clients.has(identityOfPeer(call.peer)));
    return originOf(call)?.revision ?? (isAmong ? this.#revision : 0);
  }

  /** Call it only while nothing is forwarded. */
  forgetClientsIfCurrent(): void {
    const isCurrent = this.#options.member.currentRevision >= this.#revision;
    if (isCurrent && this.#clients.size > 0) this.#clients.clear();
  }

  readonly sawRevision = (revision: number): void => {
    this.#revision = Math.max(this.#revision, revision);
  };

  /** Opens a call of the same method, with the client's credentials and deadline. */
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
    for (const name of PASSED_FIELDS) {
      const value = call.metadata(name)?.slice(0, FIELD_BYTES_MAX);
      // HTTP/2 forbids these characters in a field, but the JSON gateway's tokens can hold them.
      if (value !== undefined) metadata.push(name, value.replace(/[^ -~]/g, "?").trim());
    }
    // A step may create a key. Its handler must learn of that, also after the client has given up.
    const deadlineMs = call instanceof InternalCall ? Number.POSITIVE_INFINITY : call.deadlineMs;
    const timeoutMs = Math.max(1, deadlineMs - clock.monotonicMs());
    this.count += 1;
    if (this.#clients.size < CLIENTS_MAX) this.#clients.add(identityOfPeer(call.peer));
    return link.stream(call.path, { metadata, ...(Number.isFinite(timeoutMs) && { timeoutMs }) });
  }

  /**
   * Forwards a call with one request. `again` is called instead of ending it, if it can start over.
   * A read can also be made to start over, by canceling the result.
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
    // The serving member writes the call's line in the audit log.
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
