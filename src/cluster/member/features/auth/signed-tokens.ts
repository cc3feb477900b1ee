/** Caches JSON Web Tokens whose signature was verified, so that a request costs one lookup. */
import type { Caller } from "#auth";
import { errors } from "#errors";
import type { Clock, TokenRejection, TokenSigner } from "#io";
import type { Requester } from "#scheduler";
import { BoundedQueue } from "./bounded-queue.ts";

/** When the cache is full, the oldest token is evicted, and verified again at its next use. */
const VERIFIED_MAX = 20_000;
/** How many rejected JWTs are remembered, so that their requests can look up the reason. */
const REJECTED_MAX = 64;
const TOKEN_CHARACTERS_MAX = 8_192;
const VERIFICATIONS_WAITING_MAX = 4_096;

export class SignedTokens {
  readonly #signer: TokenSigner;
  readonly #clock: Clock;
  readonly #verified = new Map<string, { readonly caller: Caller; readonly expiresAtMs: number }>();
  readonly #rejected = new Map<string, TokenRejection>();
  readonly #queue = new BoundedQueue(1, VERIFICATIONS_WAITING_MAX);

  constructor(signer: TokenSigner, clock: Clock) {
    this.#signer = signer;
    this.#clock = clock;
  }

  async issue({ username, authRevision: revision }: Caller): Promise<string> {
    const { canSign, ttlMs } = this.#signer;
    if (!canSign) throw errors.TokenVerifyOnly;
    return this.#signer.sign({ username, revision, expiresAtMs: this.#clock.wallMs() + ttlMs });
  }

  /**
   * The caller that a token identifies, or a rejection if the token has expired or `verify` has not
   * accepted it.
   */
  callerOf(token: string): Caller | TokenRejection {
    const known = this.#verified.get(token);
    if (known !== undefined) {
      return this.#clock.wallMs() < known.expiresAtMs ? known.caller : { cause: "it has expired" };
    }
    if (token.length > TOKEN_CHARACTERS_MAX) {
      return { cause: `it is longer than ${TOKEN_CHARACTERS_MAX} characters` };
    }
    return this.#rejected.get(token) ?? { cause: "newer tokens have displaced it on this member" };
  }

  needsVerification(token: string): boolean {
    return token.length <= TOKEN_CHARACTERS_MAX && !this.#verified.has(token);
  }

  verify(token: string, requester?: Requester): Promise<void> {
    return this.#queue.run(async () => {
      if (!this.needsVerification(token)) return;
      const claims = await this.#signer.verify(token);
      if ("cause" in claims) return remember(this.#rejected, REJECTED_MAX, token, claims);
      const caller = { username: claims.username, authRevision: claims.revision };
      remember(this.#verified, VERIFIED_MAX, token, { caller, expiresAtMs: claims.expiresAtMs });
    }, requester);
  }
}

function remember<T>(map: Map<string, T>, sizeMax: number, token: string, value: T): void {
  map.delete(token);
  if (map.size >= sizeMax) {
    const [oldest = ""] = map.keys();
    map.delete(oldest);
  }
  map.set(token, value);
}
