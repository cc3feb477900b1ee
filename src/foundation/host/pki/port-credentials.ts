/**
 * The TLS credentials that one port derives from the cluster secret: a certificate that is renewed
 * in memory, and the trusted CAs. Also checks the remote side's certificate, for as long as its
 * connection is open.
 *
 * Peers do not check each other's names or addresses. Any holder of the secret can issue any name,
 * so the check would prove nothing, and NAT and DNS aliases need no configuration.
 */
import type { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import type { Clock, Logger, PeerMismatch, Timer, Timers } from "#io";
import { Authority, isIssuedSerial, RENEWAL_PERIOD_MS } from "./authority.ts";
import type { Callers } from "./callers.ts";
import type { ClusterSecret } from "./cluster-secret.ts";
import type { Port } from "./derivation.ts";
import type { KeyPair } from "./x509.ts";

/** How often the secret file is checked for changes. It is also checked before each handshake. */
const CHECK_PERIOD_MS = 1_000;
/**
 * How long this host's names and addresses are cached. Listing the network interfaces for every
 * handshake would be slow on a host that has many.
 */
const HOSTS_AGE_MS_MAX = 5_000;
/** How many refusals are remembered to avoid duplicate log lines. The oldest is dropped first. */
const LOGGED_REFUSALS_MAX = 1_000;

export interface Credentials extends KeyPair {
  /** The trusted CAs, as PEM. */
  readonly ca: string;
}

export interface PortCredentialsOptions {
  readonly secret: ClusterSecret;
  readonly port: Port;
  /** The member's name, for the certificate's common name. */
  readonly name: string;
  /** The host's present names and addresses. */
  readonly hosts: () => readonly string[];
  readonly clock: Pick<Clock, "wallMs">;
  readonly timers: Timers;
  readonly logger: Logger;
}

export class PortCredentials {
  readonly #options: PortCredentialsOptions;
  readonly #callers: Callers;
  readonly #loggedRefusals = new Set<string>();
  readonly #timer: Timer;
  #authority: Authority;
  #learned: ClusterSecret["learned"] = [];
  #hosts: readonly string[] = [];
  #hostsAtMs = Number.NEGATIVE_INFINITY;
  #issued: { readonly credentials: Credentials; readonly atMs: number } | undefined;

  /** Call `close` when done. */
  constructor(options: PortCredentialsOptions) {
    this.#options = options;
    this.#authority = new Authority(options.secret.file, options.port);
    this.#callers = options.secret.callers[options.port];
    this.#timer = options.timers.every(CHECK_PERIOD_MS, () => void this.refresh());
  }

  /** The port's certificate, key and CAs. The same object is returned until they are renewed. */
  get credentials(): Credentials {
    const { port, name, clock } = this.#options;
    const nowMs = clock.wallMs();
    this.#checkHosts(nowMs);
    // Use the absolute age, so that the certificate is also renewed if the clock was set back.
    if (this.#issued !== undefined && Math.abs(nowMs - this.#issued.atMs) < RENEWAL_PERIOD_MS) {
      return this.#issued.credentials;
    }
    const authority = this.#authority;
    const spec = { kind: "transient", name, hosts: this.#hosts, nowMs } as const;
    const own =
      port === "peer"
        ? authority.issue({ ...spec, purposes: ["server", "client"] })
        : authority.issueChain({ ...spec, purposes: ["server"] });
    this.#issued = { credentials: { ...own, ca: authority.trustedCas() }, atMs: nowMs };
    return this.#issued.credentials;
  }

  /**
   * Picks up changes to the secret file and to the revocations learned from other hosts. Closes the
   * connections whose certificates are no longer accepted.
   */
  async refresh(): Promise<void> {
    const { secret, port, logger } = this.#options;
    await secret.refresh();
    const { file, learned } = secret;
    if (file === this.#authority.file && learned === this.#learned) return;
    if (file !== this.#authority.file) {
      this.#authority = new Authority(file, port);
      this.#issued = undefined;
    }
    this.#learned = learned;
    this.#loggedRefusals.clear();
    const ended = this.#callers.end((one) => this.#authority.refusalOf(one, learned));
    for (const [reason, count] of ended) {
      logger.info(`closed ${port} connections`, { reason, count });
    }
  }

  #checkHosts(nowMs: number): void {
    if (Math.abs(nowMs - this.#hostsAtMs) < HOSTS_AGE_MS_MAX) return;
    this.#hostsAtMs = nowMs;
    const hosts = this.#options.hosts();
    if (hosts.join() === this.#hosts.join()) return;
    this.#hosts = hosts;
    this.#issued = undefined;
  }

  /**
   * Checks the remote side's certificate against the secret file, after TLS has verified it.
   * Returns the reason for a refusal, or undefined if it is accepted. An accepted socket is
   * tracked, and is destroyed if the secret file later stops allowing the certificate.
   */
  admit(socket: Socket, leaf: X509Certificate): string | undefined {
    const holder = this.#authority.holderOf(leaf);
    if (holder === undefined) return this.refusalOf(leaf);
    const refusal = this.#authority.refusalOf(holder, this.#options.secret.learned);
    if (refusal === undefined) this.#callers.add(socket, holder, this.#options.clock.wallMs());
    return refusal;
  }

  /**
   * Checks a certificate as `admit` does, but without tracking a socket. Use it for a certificate
   * that was presented to another host.
   */
  refusalOf(leaf: X509Certificate): string | undefined {
    const holder = this.#authority.holderOf(leaf);
    if (holder === undefined) {
      return this.mismatchOf(leaf) ?? "its certificate was not issued from the cluster secret";
    }
    return this.#authority.refusalOf(holder, this.#options.secret.learned);
  }

  /**
   * Whether an accepted certificate is renewed automatically, because its process made it from the
   * secret. False for a certificate from `holdfast pki client`.
   */
  renewsItself(leaf: X509Certificate): boolean {
    return !isIssuedSerial(leaf.serialNumber.toLowerCase());
  }

  /** An error message if the certificate is for the other port or from an unknown secret. */
  mismatchOf(leaf: X509Certificate): string | undefined {
    return this.#authority.mismatchOf(leaf);
  }

  peerMismatchOf(leaf: X509Certificate): PeerMismatch | undefined {
    return this.#authority.peerMismatchOf(leaf, this.#options.clock.wallMs());
  }

  /** Whether to log a refusal. True only once per address and reason, since refused hosts retry. */
  isNewRefusal(address: string, reason: string): boolean {
    const logged = this.#loggedRefusals;
    const key = `${address} ${reason}`;
    if (logged.has(key)) return false;
    if (logged.size >= LOGGED_REFUSALS_MAX) logged.delete(logged.values().next().value as string);
    logged.add(key);
    return true;
  }

  close(): void {
    this.#timer.cancel();
  }
}
