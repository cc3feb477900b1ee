/** JSON Web Tokens with etcd's claims and signing methods (AR-02). */
import { createHmac, createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import { readFile } from "node:fs/promises";
import { errorText, userPem } from "#base";
import type { TokenClaims, TokenRejection, TokenSigner } from "#io";
import { HostError } from "../system/host-error.ts";
import { refuseEncryptedKey } from "./trust-store.ts";

export const JWT_METHODS: readonly string[] = [
  ...["HS", "RS", "PS", "ES"].flatMap((family) => [256, 384, 512].map((bits) => family + bits)),
  "EdDSA",
];

export interface JwtOptions {
  /** One of `JWT_METHODS`. */
  readonly method: string;
  /** Paths of PEM files, or of the secret for HS*; empty when not given. */
  readonly privateKeyFile: string;
  readonly publicKeyFile: string;
  readonly ttlMs: number;
}

interface Keys {
  readonly signing: KeyObject | Uint8Array | undefined;
  readonly verifying: KeyObject | Uint8Array;
}

/**
 * Loads the keys for signing and verifying tokens. Rejects with a HostError if a key cannot be read
 * or does not fit the signing method.
 */
export async function openJwtSigner(options: JwtOptions): Promise<TokenSigner> {
  const { method, ttlMs } = options;
  const jose = await import("jose");
  const { signing, verifying } = await readKeys(options);
  const sign = ({ username, revision, passwordId, expiresAtMs }: TokenClaims): Promise<string> => {
    if (signing === undefined) return Promise.reject(new Error("there is no private key"));
    return new jose.SignJWT({ username, revision, password_id: passwordId })
      .setProtectedHeader({ alg: method, typ: "JWT" })
      .setExpirationTime(Math.floor(expiresAtMs / 1_000))
      .sign(signing);
  };
  const verify = async (token: string): Promise<TokenClaims | TokenRejection> => {
    try {
      const { payload } = await jose.compactVerify(token, verifying, { algorithms: [method] });
      return claimsOf(payload, Date.now());
    } catch (error) {
      if (error instanceof jose.errors.JOSEError) return { cause: causeOf(error.code, method) };
      throw error;
    }
  };
  // Verify a dummy token, so that a key of the wrong type or size fails at startup instead of at
  // the first login.
  const header = Buffer.from(JSON.stringify({ alg: method })).toString("base64url");
  await verify(`${header}.e30.AA`).catch((error: unknown) => {
    throw keyError(`the key does not fit sign-method=${method}: ${errorText(error)}`);
  });
  return { ttlMs, keyId: keyIdOf(method, verifying), canSign: signing !== undefined, sign, verify };
}

/** A fingerprint of the key. It reveals no more about a shared secret than a signed token does. */
function keyIdOf(method: string, key: Keys["verifying"]): string {
  const bytes = key instanceof Uint8Array ? key : key.export({ type: "spki", format: "der" });
  return createHmac("sha256", bytes).update(method).digest("hex");
}

/**
 * Reads the claims by the rules of etcd and golang-jwt, which differ from those of the jose
 * library: fractions are truncated, a time of 0 means absent, and "iat" is ignored.
 */
function claimsOf(payload: Uint8Array, nowMs: number): TokenClaims | TokenRejection {
  let claims: Record<string, unknown>;
  try {
    claims = Object(JSON.parse(Buffer.from(payload).toString())) as Record<string, unknown>;
  } catch {
    return { cause: "its claims are not JSON" };
  }
  const { username, revision, password_id: passwordId, exp = 0, nbf = 0 } = claims;
  if (typeof exp !== "number" || typeof nbf !== "number") {
    return { cause: 'its "exp" or "nbf" claim is not a number' };
  }
  const expiresAtMs = exp === 0 ? Number.POSITIVE_INFINITY : Math.floor(exp) * 1_000;
  if (nowMs >= expiresAtMs) return { cause: "it has expired" };
  if (nowMs < Math.floor(nbf) * 1_000) return { cause: 'it is not valid yet ("nbf")' };
  if (typeof username !== "string") return { cause: 'it has no "username" claim' };
  // Reject a negative revision: etcd converts it to uint64, with a result that varies by CPU.
  if (typeof revision !== "number" || revision < 0) {
    return { cause: 'its "revision" claim is missing, negative or not a number' };
  }
  const whole = Math.min(Math.floor(revision), Number.MAX_SAFE_INTEGER);
  return {
    username,
    revision: whole,
    expiresAtMs,
    ...(typeof passwordId === "string" && { passwordId }),
  };
}

/** Explains a rejection from jose's error code. jose's own messages could leak the token. */
function causeOf(code: string, method: string): string {
  switch (code) {
    case "ERR_JWS_SIGNATURE_VERIFICATION_FAILED":
      return "its signature does not match the key in --auth-token; give all members the same key";
    case "ERR_JOSE_ALG_NOT_ALLOWED":
      return `it is not signed with ${method}, the sign-method in --auth-token`;
    default:
      return (
        "it is not a well-formed JWT; " + "if it is a simple token, check the members' --auth-token"
      );
  }
}

async function readKeys({ method, privateKeyFile, publicKeyFile }: JwtOptions): Promise<Keys> {
  if (method.startsWith("HS")) {
    const secret = await readKey("priv-key", privateKeyFile, (bytes) => bytes);
    if (secret === undefined || secret.length === 0) {
      throw keyError(`${method} needs priv-key, a file that holds the shared secret`);
    }
    return { signing: secret, verifying: secret };
  }
  const signing = await readKey("priv-key", privateKeyFile, (bytes) =>
    createPrivateKey(userPem(bytes)),
  );
  const given = await readKey("pub-key", publicKeyFile, (bytes) => createPublicKey(userPem(bytes)));
  const verifying = signing === undefined ? given : createPublicKey(signing);
  if (verifying === undefined) throw keyError(`${method} needs priv-key, pub-key or both`);
  if (given?.equals(verifying) === false) {
    throw keyError(`pub-key ${publicKeyFile} does not belong to priv-key ${privateKeyFile}`);
  }
  return { signing, verifying };
}

async function readKey<T>(
  option: string,
  path: string,
  parse: (bytes: Buffer) => T,
): Promise<T | undefined> {
  if (path === "") return undefined;
  const unreadable = (why: string): HostError =>
    keyError(`cannot read a key from ${option}=${path}: ${why}`);
  const bytes = await readFile(path).catch((error: unknown) => {
    throw unreadable(errorText(error));
  });
  refuseEncryptedKey(bytes, `--auth-token: the key in ${option}=${path}`);
  try {
    return parse(bytes);
  } catch (error) {
    throw unreadable(
      bytes.includes("OPENSSH PRIVATE KEY")
        ? 'it is in OpenSSH\'s format; convert it with "ssh-keygen -p -m PKCS8 -f KEY"'
        : `it must be a PEM ${option === "pub-key" ? "public" : "private"} key ` +
            `(${errorText(error)})`,
    );
  }
}

function keyError(problem: string): HostError {
  return new HostError(`--auth-token: ${problem}`);
}
