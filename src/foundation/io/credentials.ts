/** Password hashing and token signatures: slow cryptography that runs off the main thread. */

export interface PasswordHasher {
  /** A bcrypt hash with a new salt. `password` has at most 72 bytes. */
  hash(password: Buffer): Promise<Buffer>;
  /** False also when `hash` is not a bcrypt hash. */
  verify(password: Buffer, hash: Buffer): Promise<boolean>;
  /** How many of these calls may run at a time without starving disk I/O of threads. */
  readonly concurrency: number;
}

export interface TokenClaims {
  readonly username: string;
  readonly revision: number;
  /** Wall time; Infinity for a token without an expiry. */
  readonly expiresAtMs: number;
}

export interface TokenRejection {
  /** For the log. It quotes nothing from the token. */
  readonly cause: string;
}

/** Signs and verifies JSON Web Tokens with the key of `--auth-token`. */
export interface TokenSigner {
  readonly ttlMs: number;
  /** False when only a public key is configured. */
  readonly canSign: boolean;
  sign(claims: TokenClaims): Promise<string>;
  /** A rejection for a token that is malformed, expired, or signed with another key or method. */
  verify(token: string): Promise<TokenClaims | TokenRejection>;
}
