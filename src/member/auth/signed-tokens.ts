/** JSON Web Tokens whose signature was verified, so that a request costs one lookup. */
import type { Caller } from "../../auth/index.ts";
import { errors } from "../../errors/index.ts";
import type { Clock, TokenSigner } from "../../io/index.ts";
import { BoundedQueue } from "./bounded-queue.ts";

/** Beyond it the oldest token is forgotten, and verified again when it is next used. */
const VERIFIED_MAX = 20_000;
const TOKEN_CHARACTERS_MAX = 8_192;
const VERIFICATIONS_WAITING_MAX = 4_096;

export class SignedTokens {
  readonly #signer: TokenSigner;
  readonly #clock: Clock;
  readonly #verified = new Map<string, { readonly caller: Caller; readonly expiresAtMs: number }>();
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

  /** Undefined until `verify` has accepted the token, and after it has expired. */
  callerOf(token: string): Caller | undefined {
    const known = this.#verified.get(token);
    return known !== undefined && this.#clock.wallMs() < known.expiresAtMs
      ? known.caller
      : undefined;
  }

  needsVerification(token: string): boolean {
    return token.length <= TOKEN_CHARACTERS_MAX && !this.#verified.has(token);
  }

  verify(token: string): Promise<void> {
    return this.#queue.run(async () => {
      if (!this.needsVerification(token)) return;
      const claims = await this.#signer.verify(token);
      if (claims === undefined) return;
      if (this.#verified.size >= VERIFIED_MAX) {
        const [oldest = ""] = this.#verified.keys();
        this.#verified.delete(oldest);
      }
      const caller = { username: claims.username, authRevision: claims.revision };
      this.#verified.set(token, { caller, expiresAtMs: claims.expiresAtMs });
    });
  }
}
