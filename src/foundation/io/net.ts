/** Who is at the other end of a connection. */
export interface PeerInfo {
  /** The remote address as `host:port`, or "unix" for a unix socket. */
  readonly address: string;
  /** Subject common name of a verified client certificate; empty if it has none. */
  readonly certificateCommonName?: string;
  readonly isTls: boolean;
}

const identities = new WeakMap<PeerInfo, string>();

/** The common name of the peer's verified certificate, else its address without the port. */
export function identityOfPeer(peer: PeerInfo): string {
  let identity = identities.get(peer);
  if (identity === undefined) {
    identity = peer.certificateCommonName || peer.address.replace(/:\d+$/, "");
    identities.set(peer, identity);
  }
  return identity;
}

/** Callbacks of a connection's owner. None is called after `onClose`. */
export interface ConnectionEvents {
  /** `chunk` belongs to the receiver and is never written to again. */
  onData(chunk: Buffer): void;
  /** Called after `write` has returned false, once all queued bytes have reached the kernel. */
  onDrain(): void;
  /** Called once. `error` is undefined after a clean close. */
  onClose(error?: Error): void;
}

/** A byte stream, plain or TLS. */
export interface Connection {
  readonly peer: PeerInfo;
  /**
   * The connection's callbacks. Whoever receives a new connection must set them synchronously,
   * because data is delivered right afterwards.
   */
  events: ConnectionEvents;
  /** Queues `bytes` and takes ownership of them. If it returns false, wait for `onDrain`. */
  write(bytes: Uint8Array): boolean;
  /** Bytes queued and not yet handed to the kernel. */
  readonly bufferedBytes: number;
  /** If true, all bytes given to `write` may be overwritten whenever `bufferedBytes` is 0. */
  readonly releasesWrittenBytes?: boolean;
  pause(): void;
  resume(): void;
  /** Sends what is queued, then closes. */
  end(): void;
  /** Closes at once and drops what is queued. */
  destroy(): void;
}

export interface Listener {
  /** The URL that is listened on. If port 0 was requested, it contains the assigned port. */
  readonly url: string;
  /** Stops accepting; open connections go on. */
  close(): Promise<void>;
}
