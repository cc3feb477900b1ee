/**
 * Defines the metadata and control messages that members exchange when they forward gRPC calls. All
 * of them are JSON, and are read only on connections to the peer port. Later releases may add
 * fields.
 */
import { Code, EtcdError } from "#errors";
import { LocalCall } from "#grpc";
import type { PeerInfo } from "#io";
import { boolean, count, type Infer, number, object, parseAs, type Schema, string } from "#schema";

/**
 * The gRPC stream on which a member polls its peer. The peer answers each message with a
 * `PeerStatus`, padded to the length of that message.
 */
export const STATUS_PATH = "/holdfastpb.Forwarding/Status";
/** The request metadata that holds an `Origin`. */
export const ORIGIN_FIELD = "holdfast-origin";
/** The request metadata that holds the client's certificates. */
export const CHAIN_FIELD = "holdfast-chain";
/** The serving member refuses the certificate of a forwarded call, for example as revoked. */
export const CERTIFICATE_REFUSED = new EtcdError(
  "CertificateRefused",
  Code.UNAUTHENTICATED,
  "holdfast: the member that serves this call refuses the client certificate; " +
    "check whether it was revoked",
);
/** The metadata of a login's response that holds a `Session`. */
export const SESSION_FIELD = "holdfast-session";

export const PEER_STATUS = object({
  isServing: boolean,
  compactRevision: number,
  /** When the status was sent, on the serving member's monotonic clock. */
  sentMs: number,
});
export type PeerStatus = Infer<typeof PEER_STATUS>;

/**
 * A simple token that the sender considers valid, and its owner. Each member tracks a token's idle
 * time separately, so the receiver may have expired it.
 */
export const SESSION = object({
  token: string,
  owner: object({ username: string, passwordHash: string, authRevision: count.optional() }),
});
export type Session = Infer<typeof SESSION>;

/** Who made a forwarded call. The serving member decides what that caller may do. */
export const ORIGIN = object({
  address: string,
  isTls: boolean,
  commonName: string.optional(),
  /** Whether the forwarding member accepts a certificate's common name as a user name. */
  trustsCertificate: boolean,
  identity: string,
  session: SESSION.optional(),
  /**
   * Whether the call is an internal step of a lock or election call. Steps are not rate-limited,
   * because the outer call was already counted.
   */
  isStep: boolean,
  /** The highest revision that the client may already have seen. */
  revision: count,
  /** `sentMs` of the last status received. The serving member uses it to detect a delayed call. */
  statusMs: number,
});
export type Origin = Infer<typeof ORIGIN>;

/** The client of a forwarded call. */
export interface ForwardedPeer extends PeerInfo {
  readonly origin: Origin;
}

/** A call as it came from the forwarding member. */
export class ForwardedCall extends LocalCall {}

/** Returns who made a forwarded call, or undefined if the call was not forwarded. */
export function originOf({ peer }: { readonly peer: PeerInfo }): Origin | undefined {
  return (peer as Partial<ForwardedPeer>).origin;
}

export function encodeField(value: Origin | Session): string {
  return Buffer.from(JSON.stringify(value)).toString("base64");
}

export function decodeField<T>(schema: Schema<T>, text: string | undefined): T | undefined {
  return text === undefined ? undefined : parseAs(schema, Buffer.from(text, "base64").toString());
}

const WATCHER = object({ username: string, authRevision: count, passwordHash: string.optional() });

/** A control message that members insert among the messages of a forwarded Watch stream. */
const WATCH_NOTE = object({
  /** To the serving member: the stream's next watch ID and last sent revision. */
  stream: object({ nextId: count, sentRevision: count }).optional(),
  /** To the serving member: a watch that the client already has, as a WatchRequest in base64. */
  resume: object({ request: string, watcher: WATCHER }).optional(),
  /** From the serving member: the user authorized for the watch that the next response creates. */
  watcher: WATCHER.optional(),
  /** From the serving member: all watches have been sent their events below `nextRevision`. */
  cursor: object({ watchCount: count, nextRevision: count }).optional(),
});
export type WatchNote = Infer<typeof WATCH_NOTE>;

/** Encodes a note. A leading zero byte distinguishes it from any protobuf message. */
export function encodeNote(note: WatchNote): Buffer {
  return Buffer.from(`\0${JSON.stringify(note)}`);
}

export function decodeNote(message: Buffer): WatchNote | undefined {
  return message[0] === 0 ? parseAs(WATCH_NOTE, message.toString("utf8", 1)) : undefined;
}
