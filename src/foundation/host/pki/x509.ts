/**
 * Writes X.509 certificates for P-256 keys. The library is slow to load: import this on demand.
 * The higher-level @peculiar/x509 would install a global `Reflect` polyfill in embedding programs.
 */
import {
  createHash,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from "node:crypto";
import { isIP } from "node:net";
import { AsnConvert, OctetString } from "@peculiar/asn1-schema";
import * as asn from "@peculiar/asn1-x509";

const ECDSA_WITH_SHA256 = "1.2.840.10045.4.3.2";
const ORGANIZATION = "2.5.4.10";
const COMMON_NAME = "2.5.4.3";
const KEY_ID_BYTES = 20;
const PURPOSES = { server: asn.id_kp_serverAuth, client: asn.id_kp_clientAuth } as const;

export type Purpose = keyof typeof PURPOSES;

export interface Party {
  /** Omitted from the certificate if empty. */
  readonly commonName: string;
  /** A private key. */
  readonly key: KeyObject;
}

export interface CertificateSpec {
  readonly subject: Party;
  readonly issuer: Party;
  /**
   * The serial number. Its first byte must be from 1 to 127, to be a valid positive DER integer.
   */
  readonly serial: Buffer;
  readonly notBefore: Date;
  readonly notAfter: Date;
  /** What the certificate may be used for, or "ca" for one that signs certificates. */
  readonly purposes: readonly Purpose[] | "ca";
  /** Host names in ASCII, and IP addresses. */
  readonly hosts?: readonly string[];
}

/** A certificate and its private key, both PEM. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

export function newKey(): KeyObject {
  return generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;
}

export function keyPem(key: KeyObject): string {
  return key.export({ type: "pkcs8", format: "pem" }) as string;
}

/**
 * Returns a PEM certificate with the key IDs and critical extensions that strict verifiers need.
 */
export function writeCertificate(spec: CertificateSpec): string {
  const { subject, issuer, notBefore, notAfter } = spec;
  const algorithm = new asn.AlgorithmIdentifier({ algorithm: ECDSA_WITH_SHA256 });
  const tbsCertificate = new asn.TBSCertificate({
    version: asn.Version.v3,
    serialNumber: Uint8Array.from(spec.serial).buffer,
    signature: algorithm,
    issuer: nameOf(issuer),
    validity: new asn.Validity({ notBefore: inSeconds(notBefore), notAfter: inSeconds(notAfter) }),
    subject: nameOf(subject),
    subjectPublicKeyInfo: publicKeyInfoOf(subject),
    extensions: new asn.Extensions(extensionsOf(spec)),
  });
  const signature = sign("sha256", Buffer.from(AsnConvert.serialize(tbsCertificate)), issuer.key);
  const certificate = new asn.Certificate({
    tbsCertificate,
    signatureAlgorithm: algorithm,
    signatureValue: Uint8Array.from(signature).buffer,
  });
  return new X509Certificate(Buffer.from(AsnConvert.serialize(certificate))).toString();
}

export interface SelfSignedOptions {
  /** Host names and IP addresses that the certificate is good for. */
  readonly hosts: readonly string[];
  readonly validYears: number;
  readonly now: Date;
}

/** A certificate for `--auto-tls`. */
export function makeSelfSigned({ hosts, validYears, now }: SelfSignedOptions): KeyPair {
  const self = { commonName: "", key: newKey() };
  const notAfter = new Date(now);
  notAfter.setUTCFullYear(notAfter.getUTCFullYear() + validYears);
  const cert = writeCertificate({
    subject: self,
    issuer: self,
    serial: Buffer.concat([Buffer.of(1), randomBytes(15)]),
    notBefore: now,
    notAfter,
    purposes: ["server", "client"],
    hosts,
  });
  return { cert, key: keyPem(self.key) };
}

/** Rounds down to whole seconds, because RFC 5280 forbids fractions of a second. */
function inSeconds(time: Date): Date {
  return new Date(Math.floor(time.getTime() / 1000) * 1000);
}

function nameOf({ commonName }: Party): asn.Name {
  const part = (type: string, utf8String: string): asn.RelativeDistinguishedName =>
    new asn.RelativeDistinguishedName([
      new asn.AttributeTypeAndValue({ type, value: new asn.AttributeValue({ utf8String }) }),
    ]);
  const own = commonName === "" ? [] : [part(COMMON_NAME, commonName)];
  return new asn.Name([part(ORGANIZATION, "holdfast"), ...own]);
}

function publicKeyInfoOf({ key }: Party): asn.SubjectPublicKeyInfo {
  const der = createPublicKey(key).export({ type: "spki", format: "der" });
  return AsnConvert.parse(der, asn.SubjectPublicKeyInfo);
}

/** The key identifier: a truncated SHA-256 of the public key (RFC 7093, method 1). */
function keyIdOf(party: Party): Buffer {
  const point = Buffer.from(publicKeyInfoOf(party).subjectPublicKey);
  return createHash("sha256").update(point).digest().subarray(0, KEY_ID_BYTES);
}

function extensionsOf({ subject, issuer, purposes, hosts = [] }: CertificateSpec): asn.Extension[] {
  const extension = (extnID: string, value: object, critical = false): asn.Extension =>
    new asn.Extension({
      extnID,
      critical,
      extnValue: new OctetString(AsnConvert.serialize(value)),
    });
  const isCa = purposes === "ca";
  const usage = isCa ? asn.KeyUsageFlags.keyCertSign : asn.KeyUsageFlags.digitalSignature;
  const keyIdentifier = new asn.KeyIdentifier(keyIdOf(issuer));
  const all = [
    extension(asn.id_ce_keyUsage, new asn.KeyUsage(usage), true),
    extension(asn.id_ce_basicConstraints, new asn.BasicConstraints({ cA: isCa }), true),
    extension(asn.id_ce_subjectKeyIdentifier, new asn.SubjectKeyIdentifier(keyIdOf(subject))),
    extension(asn.id_ce_authorityKeyIdentifier, new asn.AuthorityKeyIdentifier({ keyIdentifier })),
  ];
  if (!isCa) {
    const usages = new asn.ExtendedKeyUsage(purposes.map((purpose) => PURPOSES[purpose]));
    all.push(extension(asn.id_ce_extKeyUsage, usages));
  }
  if (hosts.length > 0) {
    const names = new asn.SubjectAlternativeName(hosts.map(generalNameOf));
    all.push(extension(asn.id_ce_subjectAltName, names));
  }
  return all;
}

function generalNameOf(given: string): asn.GeneralName {
  const host = given.replace(/^\[(.*)\]$/, "$1").replace(/%.*/, "");
  if (isIP(host) === 0) return new asn.GeneralName({ dNSName: host });
  // The ASN.1 library needs IPv6 addresses in pure hex, not in a form such as "::ffff:1.2.3.4". The
  // URL parser does that conversion.
  const address = isIP(host) === 4 ? host : new URL(`http://[${host}]`).hostname.slice(1, -1);
  return new asn.GeneralName({ iPAddress: address });
}
