/**
 * Issues and checks the TLS certificates for either the client port or the peer port. The cluster
 * secret file holds one secret, or several during a rotation, and a certificate authority (CA) is
 * derived from each.
 */
import { createPublicKey, type KeyObject, randomBytes, X509Certificate } from "node:crypto";
import type { PeerMismatch } from "#io";
import { commonNameOf } from "../credentials/certificate-names.ts";
import { authorityKeyOf, type Port } from "./derivation.ts";
import { type LearnedRevocations, type SecretFile, secretsIn } from "./secret-format.ts";
import {
  type KeyPair,
  keyPem,
  newKey,
  type Party,
  type Purpose,
  writeCertificate,
} from "./x509.ts";

const DAY_MS = 86_400_000;
/** Certificates are backdated by this much, so that hosts with slow clocks accept them. */
export const CLOCK_SKEW_MS_MAX = 7 * DAY_MS;
/** A process renews its in-memory certificate when the certificate reaches this age. */
export const RENEWAL_PERIOD_MS = 3_600_000;
/**
 * How many cross-signed CA certificates are kept. A client keeps working through this many secret
 * rotations without rereading its ca.pem.
 */
const CROSS_SIGNED_MAX = 3;
/** CA certificates are always valid. RFC 5280 reserves this `notAfter` date for "no expiry". */
const CA_VALIDITY = { notBefore: new Date(0), notAfter: new Date("9999-12-31T23:59:59Z") };
const CA_NAME = /^CN=holdfast (client|peer) CA ([\da-f]{8})$/m;

/**
 * The first byte of a serial number, which gives the certificate's kind: "issued" if it was written
 * to files, or "transient" if a process that has the secret made it for its own use. The next two
 * bytes hold how often the certificate's name had been revoked (`SecretFile.revokedNames`). The
 * remaining 13 bytes are random.
 */
const SERIAL_KINDS = { issued: 0x11, transient: 0x12 } as const;

/** Whether `serial` (lower-case hex) has the form that `holdfast pki client` issues. */
export function isIssuedSerial(serial: string): boolean {
  return /^[\da-f]{32}$/.test(serial) && serial.startsWith(SERIAL_KINDS.issued.toString(16));
}

interface Ca extends Party {
  readonly secretId: string;
  readonly publicKey: KeyObject;
}

export interface LeafSpec {
  readonly kind: keyof typeof SERIAL_KINDS;
  readonly name: string;
  readonly purposes: readonly Purpose[];
  readonly hosts?: readonly string[];
  readonly nowMs: number;
  /** The certificate's lifetime. The default is CLOCK_SKEW_MS_MAX. */
  readonly validForMs?: number;
}

/** The identity in a certificate that was signed by a CA of the cluster secret. */
export interface Holder {
  readonly secretId: string;
  readonly name: string;
  /** The certificate's serial number, in lower-case hex. */
  readonly serial: string;
  /**
   * Whether `holdfast pki client` made the certificate. If so, rotating the secret does not renew
   * it.
   */
  readonly isIssued: boolean;
  readonly expiresAtMs: number;
}

export class Authority {
  readonly file: SecretFile;
  readonly port: Port;
  /** One CA for each secret in the cluster secret file, starting with the current secret's CA. */
  readonly #cas: readonly [Ca, ...Ca[]];

  constructor(file: SecretFile, port: Port) {
    this.file = file;
    this.port = port;
    this.#cas = secretsIn(file).map(({ id, bytes }): Ca => {
      const key = authorityKeyOf(bytes, port);
      const commonName = `holdfast ${port} CA ${id}`;
      return { secretId: id, commonName, key, publicKey: createPublicKey(key) };
    }) as [Ca, ...Ca[]];
  }

  /**
   * Returns the self-signed certificate of the current secret's CA, as PEM. It is signed again on
   * each call, so only its signature varies.
   */
  currentCa(): string {
    return caCertificate(this.#cas[0], this.#cas[0]);
  }

  /** The certificates of all CAs. */
  trustedCas(): string {
    return this.#cas.map((ca) => caCertificate(ca, ca)).join("");
  }

  /** A new key with a certificate from the current CA. */
  issue(spec: LeafSpec): KeyPair {
    return this.#issueFrom(this.#cas[0], spec);
  }

  /**
   * Issues a key with a certificate chain. A client can verify the chain with a ca.pem that was
   * made from any secret in the secret file, or from a recently dropped secret. The chain is a
   * certificate from the newest CA, followed by each CA's certificate signed by the next older CA.
   *
   * A CA must never sign an older CA. Anyone could keep that certificate, and the older secret
   * would stay trusted after it has been dropped.
   */
  issueChain(spec: LeafSpec): KeyPair {
    const { next, current, previous } = this.file;
    const newestFirst = [next, current, previous].flatMap((secret) =>
      this.#cas.filter(({ secretId }) => secretId === secret?.id),
    );
    const { cert, key } = this.#issueFrom(newestFirst[0] as Ca, spec);
    const signers = newestFirst.slice(1);
    const cross = signers.map((signer, at) => caCertificate(newestFirst[at] as Ca, signer));
    return {
      cert: [cert, ...cross, ...this.#crossSignedOf(newestFirst.at(-1) as Ca)].join(""),
      key,
    };
  }

  /**
   * Returns the secret file without its previous secret. Call it on the client port's authority.
   *
   * Programs such as kube-apiserver read ca.pem only at startup, and may trust only the previous
   * CA. So the previous CA cross-signs the current CA before it is dropped. Hosts present the
   * cross-signed certificate, but no longer trust the previous CA themselves.
   */
  withoutPrevious(): SecretFile {
    const previous = this.#cas.find(({ secretId }) => secretId === this.file.previous?.id);
    if (previous === undefined) return this.file;
    const newest = new X509Certificate(caCertificate(this.#cas[0], previous));
    const crossSigned = [newest, ...this.#crossSignedOf(previous)]
      .slice(0, CROSS_SIGNED_MAX)
      .map(({ raw }) => raw.toString("base64"));
    return { ...this.file, previous: undefined, crossSigned };
  }

  /**
   * Returns the cross-signed certificates in the secret file, provided that the newest of them
   * certifies the given CA. Otherwise, as after the secret was replaced by hand, returns none.
   */
  #crossSignedOf({ publicKey }: Ca): X509Certificate[] {
    const stored = (this.file.crossSigned ?? []).map(
      (base64) => new X509Certificate(Buffer.from(base64, "base64")),
    );
    return stored[0]?.publicKey.equals(publicKey) === true ? stored : [];
  }

  #issueFrom(issuer: Ca, spec: LeafSpec): KeyPair {
    const { kind, name, purposes, hosts = [], nowMs, validForMs = CLOCK_SKEW_MS_MAX } = spec;
    const serial = randomBytes(16);
    serial.writeUInt8(SERIAL_KINDS[kind]);
    serial.writeUInt16BE(this.file.revokedNames.get(name) ?? 0, 1);
    const subject = { commonName: name, key: newKey() };
    const cert = writeCertificate({
      subject,
      issuer,
      serial,
      notBefore: new Date(nowMs - CLOCK_SKEW_MS_MAX),
      notAfter: new Date(nowMs + validForMs),
      purposes,
      hosts,
    });
    return { cert, key: keyPem(subject.key) };
  }

  /** Identifies the holder, if one of our CAs signed `leaf`. Does not check dates or purpose. */
  holderOf(leaf: X509Certificate): Holder | undefined {
    const secretId = claimedIssuerOf(leaf)?.secretId;
    const ca = this.#cas.find((one) => one.secretId === secretId);
    if (ca === undefined || !leaf.verify(ca.publicKey)) return undefined;
    const serial = leaf.serialNumber.toLowerCase();
    const isIssued = isIssuedSerial(serial);
    const expiresAtMs = leaf.validToDate.getTime();
    return { secretId: ca.secretId, name: commonNameOf(leaf), serial, isIssued, expiresAtMs };
  }

  /**
   * Returns the reason to refuse a certificate: its secret was dropped, or it was revoked. Returns
   * undefined if it is still accepted. `learned` holds the revocations that other hosts reported.
   */
  refusalOf(holder: Holder, learned: readonly LearnedRevocations[] = []): string | undefined {
    const { secretId, name, serial, isIssued } = holder;
    if (!this.#cas.some((ca) => ca.secretId === secretId)) {
      return `cluster secret ${secretId} is no longer in the secret file`;
    }
    if (!isIssued) return undefined;
    const issue = Number.parseInt(serial.slice(2, 6), 16);
    const lists = [this.file, ...learned.filter(({ secretIds }) => secretIds.includes(secretId))];
    const isRevoked = lists.some(
      (list) => issue < (list.revokedNames.get(name) ?? 0) || list.revokedSerials.has(serial),
    );
    return isRevoked ? `certificate ${serial} of "${name}" is revoked` : undefined;
  }

  /** Detects from a peer's certificate that its clock or its current secret differs from ours. */
  peerMismatchOf(leaf: X509Certificate, nowMs: number): PeerMismatch | undefined {
    const { port, secretId: theirs = "" } = claimedIssuerOf(leaf) ?? {};
    if (port !== this.port) return undefined;
    // Estimate the peer's clock from its certificate. A host renews its certificate every hour, and
    // backdates the start date by CLOCK_SKEW_MS_MAX.
    const skewMs = Math.abs(leaf.validFromDate.getTime() + CLOCK_SKEW_MS_MAX - nowMs);
    if (skewMs > CLOCK_SKEW_MS_MAX && this.holderOf(leaf)?.isIssued === false) {
      return { kind: "clock", seconds: skewMs / 1000 };
    }
    const ours = this.file.current.id;
    return theirs === ours ? undefined : { kind: "secret", theirs, ours };
  }

  /** An error message if the certificate is for the other port or from an unknown secret. */
  mismatchOf(leaf: X509Certificate): string | undefined {
    const claimed = claimedIssuerOf(leaf);
    if (claimed === undefined) return undefined;
    if (claimed.port !== this.port) {
      return `its certificate is for the ${claimed.port} port, not for the ${this.port} port`;
    }
    const own = this.#cas.map(({ secretId }) => secretId);
    if (own.includes(claimed.secretId)) return undefined;
    const remedy =
      this.port === "peer"
        ? "give every host the same --cluster-secret-file"
        : 'issue a new certificate with "holdfast pki client"';
    return (
      `it uses cluster secret ${claimed.secretId}, ` +
      `but this host has ${own.join(" and ")}; ${remedy}`
    );
  }
}

/** Parses the issuer's name, without verifying it. Undefined unless it is a cluster secret's CA. */
function claimedIssuerOf(leaf: X509Certificate): { port: string; secretId: string } | undefined {
  const [, port, secretId] = CA_NAME.exec(leaf.issuer) ?? [];
  return port === undefined || secretId === undefined ? undefined : { port, secretId };
}

function caCertificate(subject: Ca, issuer: Ca): string {
  const serial = Buffer.from(`01${subject.secretId}`, "hex");
  return writeCertificate({ subject, issuer, serial, ...CA_VALIDITY, purposes: "ca" });
}
