/** Password hashing and token signatures: slow cryptography that runs off the main thread. */

export interface PasswordHasher {
  /** A bcrypt hash with a new salt. `password` has at most 72 bytes. */
  hash(password: Buffer): Promise<Buffer>;
  /** Whether `password` matches `hash`. False if `hash` is not a valid bcrypt hash. */
  verify(password: Buffer, hash: Buffer): Promise<boolean>;
  /** How many bcrypt calls may run at once and still leave threads for disk I/O. */
  readonly concurrency: number;
}

export interface TokenClaims {
  readonly username: string;
  readonly revision: number;
  /** Identifies the password that the user logged in with. etcd neither sets nor reads it. */
  readonly passwordId?: string;
  /** The token's expiry in Unix milliseconds; Infinity if it has none. */
  readonly expiresAtMs: number;
}

export interface TokenRejection {
  /** Why the token was rejected, for the log. It quotes nothing from the token. */
  readonly cause: string;
}

/** Signs and verifies JSON Web Tokens with the key of `--auth-token`. */
export interface TokenSigner {
  /** A public fingerprint of the key. Two signers with the same ID accept each other's tokens. */
  readonly keyId: string;
  readonly ttlMs: number;
  /** Whether tokens can be signed. False if only a public key is configured. */
  readonly canSign: boolean;
  sign(claims: TokenClaims): Promise<string>;
  /** Resolves to a TokenRejection if the token is malformed, expired or wrongly signed. */
  verify(token: string): Promise<TokenClaims | TokenRejection>;
}
