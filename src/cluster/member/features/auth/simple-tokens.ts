/**
 * etcd's simple tokens (AR-01): a random prefix, a dot, and the index of the log entry before the
 * one that issued it. Every member creates the token when it applies the issuing entry, keeps it in
 * memory, and drops it after it has gone unused there for the TTL.
 */
import type { Entropy, TokenRejection } from "#io";

/** Limit on tokens (about 30 MB). Beyond it the oldest is dropped, and its client logs in again. */
export const SIMPLE_TOKENS_MAX = 200_000;
const PREFIX_LETTERS = 16;
const LETTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const TOKEN = /^[^.]*\.(\d{1,15})$/;

interface Session {
  readonly username: string;
  usedAtMs: number;
}

export function newTokenPrefix(entropy: Entropy): string {
  const bytes = entropy.bytes(2 * PREFIX_LETTERS);
  const letterAt = (at: number): string =>
    LETTERS.charAt(bytes.readUInt16BE(2 * at) % LETTERS.length);
  return Array.from({ length: PREFIX_LETTERS }, (_, at) => letterAt(at)).join("");
}

/** The token that the entry at `index` issues. etcd members derive the same text. */
export function simpleTokenOf(prefix: string, index: number): string {
  return `${prefix}.${index - 1}`;
}

/** The index of the entry that issued a token; undefined when it is not a simple token. */
export function tokenIndexOf(token: string): number | undefined {
  const digits = TOKEN.exec(token)?.[1];
  return digits === undefined ? undefined : Number(digits) + 1;
}

export class SimpleTokens {
  readonly #ttlMs: number;
  readonly #sessions = new Map<string, Session>();

  constructor(ttlMs: number) {
    this.#ttlMs = ttlMs;
  }

  add(token: string, username: string, nowMs: number): void {
    if (this.#sessions.size >= SIMPLE_TOKENS_MAX) {
      const [oldest = ""] = this.#sessions.keys();
      this.#sessions.delete(oldest);
    }
    this.#sessions.set(token, { username, usedAtMs: nowMs });
  }

  /** The token's user. Using a token restarts its TTL. */
  use(token: string, nowMs: number): string | undefined {
    const session = this.#sessions.get(token);
    if (session === undefined || this.#isExpired(session, nowMs)) return undefined;
    session.usedAtMs = nowMs;
    return session.username;
  }

  /** Like `use`, without restarting the TTL. */
  userOf(token: string, nowMs: number): string | undefined {
    const session = this.#sessions.get(token);
    return session === undefined || this.#isExpired(session, nowMs) ? undefined : session.username;
  }

  /** The reason why `use` rejects the token. */
  rejectionOf(token: string): TokenRejection {
    if (this.#sessions.has(token)) return { cause: "it went unused for --auth-token-ttl" };
    if (tokenIndexOf(token) === undefined) {
      return {
        cause: "it is not a simple token; if it is a JWT, check this member's --auth-token",
      };
    }
    return {
      cause: "it is unknown: it expired, its password changed, or it predates this member's start",
    };
  }

  revoke(isRevoked: (username: string) => boolean): void {
    for (const [token, { username }] of this.#sessions) {
      if (isRevoked(username)) this.#sessions.delete(token);
    }
  }

  dropExpired(nowMs: number): void {
    for (const [token, session] of this.#sessions) {
      if (this.#isExpired(session, nowMs)) this.#sessions.delete(token);
    }
  }

  #isExpired({ usedAtMs }: Session, nowMs: number): boolean {
    return nowMs - usedAtMs > this.#ttlMs;
  }
}
