/**
 * Parses and formats the cluster secret file (docs/reference/formats.md#cluster-secret-file).
 *
 * Revocations are kept in this file, not in the store, so that they apply on standbys and without a
 * quorum, and survive a restore.
 */
import { createHash, randomBytes, X509Certificate } from "node:crypto";
import { HostError } from "../system/host-error.ts";
import { SECRET_BYTES, secretIdOf } from "./derivation.ts";

export interface Secret {
  readonly id: string;
  readonly bytes: Buffer;
}

export interface SecretFile {
  /** The secret that signs new certificates. Certificates of `next` and `previous` stay valid. */
  readonly current: Secret;
  readonly next?: Secret | undefined;
  readonly previous?: Secret | undefined;
  /** Serial numbers of revoked client certificates, in lower-case hex. */
  readonly revokedSerials: ReadonlySet<string>;
  /**
   * How many times each name has been revoked. A client certificate records the count at the time
   * it is issued, and is revoked once the count here is higher. A revoked name can therefore get a
   * new certificate, and no clock is involved.
   */
  readonly revokedNames: ReadonlyMap<string, number>;
  /**
   * The cross-signed client CA certificates from past rotations, newest first, as DER in base64.
   * Each is signed by the CA that it replaced, so a client that trusts only a dropped CA can still
   * verify the hosts. They are not secret.
   */
  readonly crossSigned?: readonly string[];
}

/**
 * The revocations in another host's secret file. They apply only to certificates that were issued
 * from one of the secrets in `secretIds`.
 */
export interface LearnedRevocations extends Pick<SecretFile, "revokedSerials" | "revokedNames"> {
  readonly secretIds: readonly string[];
}

export const REVOCATIONS_PER_NAME_MAX = 0xffff;
const SECRET_DIGITS = 2 * SECRET_BYTES;
const SECRET = /^(?:([\da-f]{8})-)?([\da-f]+)$/;
const SERIAL = /^[\da-f]{32}$/;
/**
 * The prefix of a line that holds a cross-signed CA. It looks like a comment, but is part of the
 * format.
 */
const CROSS_SIGNED = "#cross-signed-ca ";
const HEADER = `# Holdfast cluster secret. Whoever has this file has the cluster.
# Keep the same file on every host. Change it with "holdfast pki".`;

export function newSecret(): Secret {
  const bytes = randomBytes(SECRET_BYTES);
  return { id: secretIdOf(bytes), bytes };
}

export function newSecretFile(): SecretFile {
  return { current: newSecret(), revokedSerials: new Set(), revokedNames: new Map() };
}

/** All secrets in the file, starting with the current secret. */
export function secretsIn({ current, previous, next }: SecretFile): Secret[] {
  return [current, previous, next].filter((secret) => secret !== undefined);
}

/** Formats the file. The current secret comes last, so that a truncated file is never valid. */
export function formatSecretFile(file: SecretFile): string {
  const secrets = (["previous", "next", "current"] as const).flatMap((role) => {
    const secret = file[role];
    return secret === undefined ? [] : `${role} ${secret.id}-${secret.bytes.toString("hex")}`;
  });
  const crossSigned = (file.crossSigned ?? []).map((certificate) => CROSS_SIGNED + certificate);
  return `${[HEADER, ...crossSigned, ...revocationLines(file), ...secrets].join("\n")}\n`;
}

function revocationLines({ revokedSerials, revokedNames }: SecretFile): string[] {
  // Escape names to ASCII, so that re-encoding the file cannot alter a name and undo a revocation.
  const escaped = (name: string): string => name.replaceAll(/[^!-~]|[%#]/gu, encodeURIComponent);
  return [
    ...[...revokedSerials].map((serial) => `revoked-serial ${serial}`),
    ...[...revokedNames].map(([name, count]) => `revoked-name ${escaped(name)} ${count}`),
  ].sort();
}

/** A digest that is equal for two files if and only if they list the same revocations. */
export function revocationDigestOf(file: SecretFile): string {
  return createHash("sha256").update(revocationLines(file).join("\n")).digest("hex").slice(0, 16);
}

/** Parses the file. Throws HostError, without quoting the text: any part of it may be a secret. */
export function parseSecretFile(text: string, path: string): SecretFile {
  const secrets = new Map<string, Secret>();
  const revokedSerials = new Set<string>();
  const revokedNames = new Map<string, number>();
  const crossSigned: string[] = [];
  const readLine = (words: readonly string[]): void => {
    // A line with only a secret, as `openssl rand -hex 32` prints it, sets the current secret.
    const [first = "", value = "", count = ""] = words.length === 1 ? ["current", ...words] : words;
    const keyword = first.toLowerCase();
    if (["current", "next", "previous"].includes(keyword) && words.length <= 2) {
      const secret = secretOf(value);
      if (secrets.has(keyword)) throw new Error(`there is a second ${keyword} secret`);
      if ([...secrets.values()].some(({ id }) => id === secret.id)) {
        throw new Error(`secret ${secret.id} is listed twice`);
      }
      secrets.set(keyword, secret);
    } else if (keyword === "revoked-serial" && words.length === 2) {
      if (!SERIAL.test(value.toLowerCase())) throw new Error("a serial number has 32 hex digits");
      revokedSerials.add(value.toLowerCase());
    } else if (keyword === "revoked-name" && words.length === 3) {
      const name = nameOf(value);
      revokedNames.set(name, Math.max(countOf(count), revokedNames.get(name) ?? 0));
    } else {
      throw new Error(
        'expected "current", "next" or "previous" and a secret, ' +
          '"revoked-serial SERIAL" or "revoked-name NAME COUNT"',
      );
    }
  };
  const advice = "copy the whole file from another host";
  for (const [index, line] of text.split("\n").entries()) {
    const content = line
      .replace(/#.*/, "")
      .replaceAll(/[\u200b\ufeff]/g, "")
      .trim();
    try {
      if (/(?!\t)\p{Cc}/u.test(content)) throw new Error("it has control characters");
      if (line.startsWith(CROSS_SIGNED))
        crossSigned.push(certificateOf(line.slice(CROSS_SIGNED.length)));
      if (content !== "") readLine(content.split(/\s+/));
    } catch (error) {
      const { message } = error as Error;
      throw new HostError(`cluster secret file ${path}, line ${index + 1}: ${message}; ${advice}`);
    }
  }
  const [current, next, previous] = ["current", "next", "previous"].map((key) => secrets.get(key));
  if (current === undefined) {
    throw new HostError(`cluster secret file ${path} has no current secret; ${advice}`);
  }
  const file = { current, next, previous, revokedSerials, revokedNames };
  return crossSigned.length === 0 ? file : { ...file, crossSigned };
}

function certificateOf(base64: string): string {
  try {
    return new X509Certificate(Buffer.from(base64, "base64")).raw.toString("base64");
  } catch (cause) {
    throw new Error("the cross-signed certificate is damaged", { cause });
  }
}

function secretOf(word: string): Secret {
  const [, given, digits] = SECRET.exec(word.toLowerCase()) ?? [];
  if (digits?.length !== SECRET_DIGITS) {
    const isShort = (digits ?? word).length < SECRET_DIGITS;
    const fault = isShort ? "too short" : digits === undefined ? "not hexadecimal" : "too long";
    throw new Error(`the secret is ${fault} (it must have ${SECRET_DIGITS} hex digits)`);
  }
  const bytes = Buffer.from(digits, "hex");
  const id = secretIdOf(bytes);
  if (given !== undefined && given !== id) {
    throw new Error("the secret does not match the ID before it, so one of them was altered");
  }
  return { id, bytes };
}

function nameOf(word: string): string {
  const fault = "the name is not percent-encoded ASCII";
  if (!/^[!-~]+$/.test(word)) throw new Error(fault);
  try {
    return decodeURIComponent(word);
  } catch (cause) {
    throw new Error(fault, { cause });
  }
}

function countOf(word: string): number {
  if (/^[1-9]\d*$/.test(word) && Number(word) <= REVOCATIONS_PER_NAME_MAX) return Number(word);
  throw new Error(`the count must be from 1 to ${REVOCATIONS_PER_NAME_MAX}`);
}
