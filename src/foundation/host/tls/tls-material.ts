/**
 * A certificate, its key, the trusted CAs and the revocation list, kept up to date with their
 * files.
 *
 * Before each handshake the files are checked with one asynchronous stat each, shared by concurrent
 * handshakes, and reloaded if one has changed (TL-01, TL-02). Files that do not match, as in the
 * middle of a rotation, are reported once and leave the last good ones in use. With a cluster
 * secret, the certificates come from `PortCredentials` instead of files.
 *
 * Revoked certificates are matched by serial number, as in etcd. OpenSSL's own CRL check would need
 * a list for every CA in the chain, and would lock everyone out when a list expires.
 */
import { constants, X509Certificate } from "node:crypto";
import { readFile, stat } from "node:fs/promises";
import type { SecureContext, SecureContextOptions, TLSSocket } from "node:tls";
import { LogBudget, userPem } from "#base";
import { type Logger, waitAtMost } from "#io";
import { warningPeriodMs, warnOfExpiry } from "../credentials/certificate-expiry.ts";
import { commonNameOf, isValidForHost } from "../credentials/certificate-names.ts";
import { readPem } from "../credentials/der.ts";
import { FileCheck } from "../files/file-check.ts";
import { failureOf, HostError } from "../system/host-error.ts";
import type { Credentials, PortCredentials } from "../pki/port-credentials.ts";
import { readRevokedSerials, serialKey } from "../credentials/revocations.ts";
import { protocolOptions, type TlsProtocol } from "./tls-names.ts";
import { refuseEncryptedKey } from "../credentials/trust-store.ts";
import { holdingTimers } from "../system/timers.ts";
import { nodeTls } from "./node-tls.ts";
import { trustingOnPorts } from "./port-trust.ts";

/** How long a handshake waits for a slow disk before it uses the files that were read last. */
const REFRESH_WAIT_MS_MAX = 250;

const NO_SERIALS: ReadonlySet<string> = new Set();

export interface TlsOptions extends TlsProtocol {
  readonly certFile: string;
  readonly keyFile: string;
  /**
   * A file whose certificates are all trust anchors. If set, clients must present a certificate.
   */
  readonly trustedCaFile?: string;
  /** Require client certificates. Without `trustedCaFile`, the system's CAs verify them. */
  readonly clientCertAuth?: boolean;
  readonly crlFile?: string;
  /**
   * The remote side's certificate must have one of these common names, or be valid for one of
   * `allowedHostnames`. At most one of the two lists may be set.
   */
  readonly allowedCommonNames?: readonly string[];
  readonly allowedHostnames?: readonly string[];
  /** Check a client's source address against its certificate, as etcd does for peers (TL-03). */
  readonly checksClientAddress?: boolean;
}

interface Loaded {
  /**
   * A version marker, which changes when the TLS files or the cluster secret's credentials change.
   */
  readonly stamp: string | Credentials;
  /** TLS options without the trusted CAs. */
  readonly identity: SecureContextOptions;
  readonly ca: Buffer | undefined;
  readonly chain: readonly X509Certificate[];
  readonly anchors: readonly X509Certificate[];
  readonly revokedSerials: ReadonlySet<string>;
  /** The TLS contexts are built on first use, since loading the system's trust store is slow. */
  serverContext?: SecureContext;
  clientContext?: SecureContext;
  combined?: { readonly other: Loaded; readonly context: SecureContext };
}

export class TlsMaterial {
  readonly asksForCertificate: boolean;
  readonly checksClientAddress: boolean;
  /** Limits the warnings about rejected connections. The rest are logged at debug level. */
  readonly rejectionWarnings = new LogBudget();
  /** Set if the certificates come from the cluster secret. */
  readonly secret: PortCredentials | undefined;
  /**
   * Keep each client's certificate chain, so that it can be relayed to another host for checking.
   * Its connection is then also closed if it is revoked. Peer ports do not set this, so that a
   * wrong CRL cannot break a quorum. Set this before the first handshake.
   */
  keepsChains = false;
  readonly #options: TlsOptions;
  readonly #logger: Logger;
  readonly #protocol: SecureContextOptions;
  /** If set, supplies the server certificate, and the cluster secret only verifies clients. */
  #presented: TlsMaterial | undefined;
  #loaded: Loaded;
  readonly #check: FileCheck;
  /** The last reload failure that was logged, so that it is not logged at every handshake. */
  #loggedFailure = "";
  /** Serial numbers from the revocation lists of other hosts. */
  #alsoRevoked: ReadonlySet<string> = new Set();
  /** The serial numbers in the certificate chain of each socket given to `closeIfRevoked`. */
  readonly #open = new Map<TLSSocket, readonly string[]>();

  private constructor(
    options: TlsOptions,
    logger: Logger,
    protocol: SecureContextOptions,
    loaded: Loaded,
    secret?: PortCredentials,
  ) {
    this.secret = secret;
    this.#options = options;
    this.#logger = logger;
    this.#protocol = protocol;
    this.#loaded = loaded;
    const files = `the TLS files ${pathsOf(options).filter(Boolean).join(", ")}`;
    this.#check = new FileCheck(files, () => this.#reload());
    this.asksForCertificate = options.clientCertAuth === true || loaded.ca !== undefined;
    this.checksClientAddress = options.checksClientAddress === true;
  }

  /** Reads all files once. Throws HostError naming the file that is wrong. */
  static async load(options: TlsOptions, logger: Logger): Promise<TlsMaterial> {
    const { allowedCommonNames = [], allowedHostnames = [] } = options;
    if (allowedCommonNames.length > 0 && allowedHostnames.length > 0) {
      throw new HostError("allowed common names and allowed hostnames are mutually exclusive");
    }
    const protocol = protocolOptions(options, logger);
    const loaded = await load(options, protocol, await stampOf(options));
    return new TlsMaterial(options, logger, protocol, loaded);
  }

  /**
   * Creates material for mutual TLS from the cluster secret. If `presented` is given, it supplies
   * the server certificate, and the secret only verifies clients. `presented` must not itself
   * require client certificates. Throws HostError if `options` are invalid.
   */
  static ofSecret(
    secret: PortCredentials,
    options: TlsProtocol,
    logger: Logger,
    presented?: TlsMaterial,
  ): TlsMaterial {
    const protocol = protocolOptions(options, logger);
    const loaded = loadedFrom(secret.credentials, protocol);
    const material = new TlsMaterial(
      { certFile: "", keyFile: "" },
      logger,
      protocol,
      loaded,
      secret,
    );
    material.#presented = presented;
    return material;
  }

  /** The TLS context for accepted connections. */
  get serverContext(): SecureContext {
    if (this.#presented !== undefined) return this.#presented.alsoTrusting(this);
    const loaded = this.#loaded;
    // Disable session tickets if certificates can be revoked. A resumed session has no certificate
    // chain, so it would escape the revocation check.
    const mayRevoke = this.#options.crlFile || this.secret || this.#alsoRevoked.size > 0;
    const secureOptions = mayRevoke || this.keepsChains ? constants.SSL_OP_NO_TICKET : 0;
    loaded.serverContext ??= nodeTls().createSecureContext({
      ...loaded.identity,
      ...(this.asksForCertificate && trustingOnPorts(loaded.ca)),
      secureOptions,
      honorCipherOrder: true,
      sessionIdContext: "holdfast",
    });
    return loaded.serverContext;
  }

  /** Like `serverContext`, but it also trusts the CAs of `material`. */
  alsoTrusting(material: TlsMaterial): SecureContext {
    const [loaded, other] = [this.#loaded, material.#loaded];
    if (loaded.combined?.other === other) return loaded.combined.context;
    const own = this.asksForCertificate ? (trustingOnPorts(loaded.ca).ca ?? []) : [];
    const context = nodeTls().createSecureContext({
      ...loaded.identity,
      ...trustingOnPorts([own, other.ca ?? []].flat()),
      secureOptions: constants.SSL_OP_NO_TICKET,
      honorCipherOrder: true,
      sessionIdContext: "holdfast",
    });
    loaded.combined = { other, context };
    return context;
  }

  /** Whether one of the trusted CAs signed the certificate directly. */
  hasSigned(leaf: X509Certificate): boolean {
    return this.anchors.some(({ publicKey }) => leaf.verify(publicKey));
  }

  /** The TLS context for outgoing connections. */
  get clientContext(): SecureContext {
    const loaded = this.#loaded;
    loaded.clientContext ??= nodeTls().createSecureContext({
      ...loaded.identity,
      ...trustingOnPorts(loaded.ca),
    });
    return loaded.clientContext;
  }

  /** The trusted CAs; none if the system's trust store is used. */
  get anchors(): readonly X509Certificate[] {
    return this.#loaded.anchors;
  }

  /** Whether certificates must match a list of allowed common names or hostnames. */
  get restrictsNames(): boolean {
    const { allowedCommonNames = [], allowedHostnames = [] } = this.#options;
    return allowedCommonNames.length + allowedHostnames.length > 0;
  }

  /** Whether a certificate revocation list is configured. */
  get hasRevocationList(): boolean {
    return Boolean(this.#options.crlFile);
  }

  /** The serial numbers in the revocation list. It stays the same object until the files change. */
  get revokedSerials(): ReadonlySet<string> {
    return this.#loaded.revokedSerials;
  }

  /** Sets additional serial numbers to refuse. Each call replaces the previous set. */
  alsoRevoke(serials: ReadonlySet<string>): void {
    // Rebuild the context without session tickets, so that a revoked client cannot resume a
    // session.
    if (this.#alsoRevoked.size === 0 && serials.size > 0) delete this.#loaded.serverContext;
    this.#alsoRevoked = serials;
    this.#closeRevoked();
  }

  /** Closes the accepted socket as soon as a certificate of its `chain` is revoked. */
  closeIfRevoked(socket: TLSSocket, chain: readonly X509Certificate[]): void {
    if (socket.destroyed) return;
    this.#open.set(
      socket,
      chain.map(({ serialNumber }) => serialKey(serialNumber)),
    );
    socket.once("close", () => this.#open.delete(socket));
  }

  #closeRevoked(): void {
    const isRevoked = (serial: string): boolean =>
      this.revokedSerials.has(serial) || this.#alsoRevoked.has(serial);
    for (const [socket, serials] of this.#open) {
      const serial = serials.find(isRevoked);
      if (serial === undefined) continue;
      const level = this.rejectionWarnings.take(performance.now()) ? "warn" : "debug";
      const fields = { "remote-addr": socket.remoteAddress, serial };
      this.#logger[level]("closed the connection of a revoked certificate", fields);
      socket.destroy();
    }
  }

  /**
   * Reloads changed TLS files like `refresh`, but not the cluster secret, which has its own timer.
   */
  async refreshFiles(): Promise<void> {
    await (this.secret === undefined ? this : this.#presented)?.refresh();
  }

  /** Why the TLS files are currently unusable, or undefined if they are usable. */
  get failure(): string | undefined {
    return this.secret === undefined ? this.#check.failure : this.#presented?.failure;
  }

  /** When our own certificate expires, in Unix milliseconds. Undefined if it renews itself. */
  get expiresAtMs(): number | undefined {
    if (this.secret !== undefined) return this.#presented?.expiresAtMs;
    return Date.parse((this.#loaded.chain[0] as X509Certificate).validTo);
  }

  /** Returns our certificate's file and expiry time, if it has expired or soon will. */
  expiring(nowMs: number): { readonly file: string; readonly expiresAtMs: number } | undefined {
    if (this.secret !== undefined) return this.#presented?.expiring(nowMs);
    const leaf = this.#loaded.chain[0] as X509Certificate;
    const expiresAtMs = leaf.validToDate.getTime();
    const isDue = expiresAtMs - nowMs < warningPeriodMs(leaf);
    return isDue ? { file: this.#options.certFile, expiresAtMs } : undefined;
  }

  /** Logs a warning for each certificate in the files that has expired or soon will. */
  warnOfExpiry(nowMs: number): void {
    if (this.secret !== undefined) return;
    const { certFile, trustedCaFile = "" } = this.#options;
    for (const own of this.#loaded.chain) warnOfExpiry(own, certFile, nowMs, this.#logger);
    for (const ca of this.#loaded.anchors) warnOfExpiry(ca, trustedCaFile, nowMs, this.#logger);
  }

  /** Reloads the files if they have changed, waiting only briefly. Never rejects. */
  async refresh(): Promise<void> {
    await waitAtMost(holdingTimers, REFRESH_WAIT_MS_MAX, this.#check.run());
  }

  async #reload(): Promise<string | undefined> {
    if (this.secret !== undefined) {
      await Promise.all([this.secret.refresh(), this.#presented?.refresh()]);
      const { credentials } = this.secret;
      if (credentials !== this.#loaded.stamp)
        this.#loaded = loadedFrom(credentials, this.#protocol);
      return undefined;
    }
    let stamp = "";
    try {
      stamp = await stampOf(this.#options);
      if (stamp !== this.#loaded.stamp) {
        this.#loaded = await load(this.#options, this.#protocol, stamp);
        this.#logger.info("reloaded TLS files", { "cert-file": this.#options.certFile });
        this.warnOfExpiry(Date.now());
        this.#closeRevoked();
      }
      this.#loggedFailure = "";
      return undefined;
    } catch (error) {
      const { message } = error as Error;
      const failure = `${stamp} ${message}`;
      if (failure === this.#loggedFailure) return message;
      this.#loggedFailure = failure;
      this.#logger.error("TLS files changed but cannot be used; keeping the previous ones", {
        error: message,
      });
      return message;
    }
  }

  /** Says which of the presented certificates is revoked, or returns undefined. */
  revocationIn(chain: readonly X509Certificate[]): string | undefined {
    return revocationBy(this.revokedSerials, chain) ?? revocationBy(this.#alsoRevoked, chain);
  }

  /**
   * Checks the remote side's certificate against the allowed common names or hostnames. Returns the
   * reason to refuse it, or undefined.
   */
  disallowedName(leaf: X509Certificate): string | undefined {
    const { allowedCommonNames: commonNames = [], allowedHostnames: hosts = [] } = this.#options;
    if (commonNames.length > 0 && !commonNames.includes(commonNameOf(leaf))) {
      return `certificate common name is not allowed: ${commonNameOf(leaf)}`;
    }
    if (hosts.length > 0 && !hosts.some((host) => isValidForHost(leaf, host))) {
      return `certificate is not valid for an allowed hostname (${hosts.join(", ")})`;
    }
    return undefined;
  }
}

export function revocationBy(
  serials: ReadonlySet<string>,
  chain: readonly X509Certificate[],
): string | undefined {
  const revoked = chain.find(({ serialNumber }) => serials.has(serialKey(serialNumber)));
  return revoked && `certificate serial ${revoked.serialNumber} is revoked`;
}

/**
 * Returns the certificates that the remote side sent, leaf first. Call it only once per socket,
 * because Node does not return the chain a second time.
 */
export function presentedChain(socket: TLSSocket): X509Certificate[] {
  const chain: X509Certificate[] = [];
  for (let at = socket.getPeerX509Certificate(); at !== undefined; at = at.issuerCertificate) {
    chain.push(at);
  }
  return chain;
}

function pathsOf(options: TlsOptions): string[] {
  const { certFile, keyFile, trustedCaFile = "", crlFile = "" } = options;
  return [certFile, keyFile, trustedCaFile, crlFile];
}

function unreadable(path: string): (error: unknown) => never {
  return (error) => {
    throw new HostError(`TLS file ${path} cannot be read: ${failureOf(error)}`, error);
  };
}

/**
 * Calls `read` for one file at a time. Each request to a hung mount blocks a pool thread, and the
 * WAL needs those threads too.
 */
async function ofEachFile<T>(
  options: TlsOptions,
  read: (path: string) => Promise<T>,
): Promise<(T | undefined)[]> {
  const results: (T | undefined)[] = [];
  for (const path of pathsOf(options)) {
    results.push(path === "" ? undefined : await read(path).catch(unreadable(path)));
  }
  return results;
}

/** A string that changes when any TLS file is modified or replaced, even behind a symbolic link. */
async function stampOf(options: TlsOptions): Promise<string> {
  const files = await ofEachFile(options, (path) => stat(path, { bigint: true }));
  return files
    .map((file) => file && `${file.ino}.${file.size}.${file.mtimeNs}.${file.ctimeNs}`)
    .join("/");
}

async function load(
  options: TlsOptions,
  protocol: SecureContextOptions,
  stamp: string,
): Promise<Loaded> {
  const { certFile, keyFile, trustedCaFile, crlFile } = options;
  const files = await ofEachFile(options, async (path) => userPem(await readFile(path)));
  const [cert, key, ca, crl] = files as [Buffer, Buffer, Buffer | undefined, Buffer | undefined];
  refuseEncryptedKey(key, `the private key ${keyFile}`);
  const identity: SecureContextOptions = { ...protocol, cert, key };
  const chain = attempt(`certificate ${certFile}`, () => certificatesIn(cert));
  const anchors = ca ? attempt(`CA bundle ${trustedCaFile}`, () => certificatesIn(ca)) : [];
  attempt(`certificate ${certFile} with key ${keyFile}`, () =>
    nodeTls().createSecureContext(identity),
  );
  const revokedSerials = crl
    ? attempt(`revocation list ${crlFile}`, () => readRevokedSerials(crl))
    : new Set<string>();
  return { stamp, identity, ca, chain, anchors, revokedSerials };
}

function loadedFrom(credentials: Credentials, protocol: SecureContextOptions): Loaded {
  const [cert, ca] = [Buffer.from(credentials.cert), Buffer.from(credentials.ca)];
  return {
    stamp: credentials,
    identity: { ...protocol, cert, key: credentials.key },
    ca,
    chain: certificatesIn(cert),
    anchors: certificatesIn(ca),
    revokedSerials: NO_SERIALS,
  };
}

/** Parses the certificates in a PEM or DER file. Throws if there is none. */
function certificatesIn(pem: Buffer): X509Certificate[] {
  if (pem.length === 0) throw new Error("the file is empty");
  const blocks = readPem(pem.toString("latin1"), "CERTIFICATE");
  return (blocks.length === 0 ? [pem] : blocks).map((block) => new X509Certificate(block));
}

function attempt<T>(what: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw new HostError(`${what} is not usable: ${(error as Error).message}`, error);
  }
}
