/**
 * Derives the keys of the two CAs from a cluster secret. Every host, of every release, must get the
 * same keys, so nothing here may ever change.
 *
 * Each host signs its own certificates. That needs no protocol, leader or stored state, so TLS
 * works before the cluster exists and after any disaster. The price is that anyone who has the
 * secret can issue any certificate.
 *
 * Format: every value is HKDF-SHA256 of the secret with SALT, and with `id`, `client ca` or `peer
 * ca` as the info. derivation.test.ts has test vectors.
 */
import { createECDH, createPrivateKey, hkdfSync, type KeyObject } from "node:crypto";

export const SECRET_BYTES = 32;

/**
 * The client port and the peer port have separate CAs, so that a client's certificate cannot be
 * used to connect as a peer.
 */
export type Port = "client" | "peer";

const SALT = "holdfast cluster secret v1";
const P256_ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;
/**
 * The length of a CA key's seed. It is 128 bits longer than the curve's order, which makes the
 * modulo bias negligible.
 */
const SEED_BYTES = 48;
const ID_BYTES = 4;

function expand(secret: Buffer, info: string, bytes: number): Buffer {
  return Buffer.from(hkdfSync("sha256", secret, SALT, info, bytes));
}

/** The secret's public name, in 8 hex digits. It also serves as a checksum in the secret file. */
export function secretIdOf(secret: Buffer): string {
  return expand(secret, "id", ID_BYTES).toString("hex");
}

/** The P-256 private key of the port's CA, chosen as in FIPS 186-5, A.2.1. */
export function authorityKeyOf(secret: Buffer, port: Port): KeyObject {
  const seed = BigInt(`0x${expand(secret, `${port} ca`, SEED_BYTES).toString("hex")}`);
  const scalar = Buffer.from(
    ((seed % (P256_ORDER - 1n)) + 1n).toString(16).padStart(64, "0"),
    "hex",
  );
  const curve = createECDH("prime256v1");
  curve.setPrivateKey(scalar);
  const point = curve.getPublicKey();
  const [d, x, y] = [scalar, point.subarray(1, 33), point.subarray(33)].map((part) =>
    part.toString("base64url"),
  ) as [string, string, string];
  return createPrivateKey({ format: "jwk", key: { kty: "EC", crv: "P-256", d, x, y } });
}
