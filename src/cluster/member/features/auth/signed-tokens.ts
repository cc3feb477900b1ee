/** Caches JSON Web Tokens whose signature was verified, so that a request costs one lookup. */
import type { AuthReader, Caller } from "#auth";
import { errors } from "#errors";
import type { Clock, Digests, TokenRejection, TokenSigner } from "#io";
import type { Requester } from "#scheduler";
import { BoundedQueue } from "./bounded-queue.ts";

/** When the cache is full, the oldest token is evicted, and verified again at its next use. */
const VERIFIED_MAX = 20_000;
/** How many rejected JWTs are remembered, so that their requests can look up the reason. */
const REJECTED_MAX = 64;
const TOKEN_CHARACTERS_MAX = 8_192;
const VERIFICATIONS_WAITING_MAX = 4_096;
const PASSWORD_ID_BYTES = 12;

type Users = Pick<AuthReader, "revision" | "user">;

interface Verified {
  /** The user, and the auth revision at which the token was issued. */
  readonly caller: Caller;
  readonly passwordId: string | undefined;
  readonly expiresAtMs: number;
  /** The user at the last auth revision at which the token was found to be valid. */
  renewed?: Caller;
}

/** A token with a good signature that a change of users or roles has ended, or may have. */
export interface Outdated {
  readonly outdated: Caller;
}

export class SignedTokens {
  /** Tokens of an earlier auth revision are outdated. See `AuthService.#validFromRevision`. */
  readonly #validFromRevision: () => number;
  readonly #signer: TokenSigner;
  readonly #clock: Clock;
  readonly #digests: Digests;
  readonly #verified = new Map<string, Verified>();
  readonly #rejected = new Map<string, TokenRejection>();
  readonly #queue = new BoundedQueue(1, VERIFICATIONS_WAITING_MAX);

  constructor(
    signer: TokenSigner,
    clock: Clock,
    digests: Digests,
    validFromRevision: () => number,
  ) {
    this.#validFromRevision = validFromRevision;
    this.#signer = signer;
    this.#clock = clock;
    this.#digests = digests;
  }

  async issue({ username, authRevision: revision }: Caller, users: Users): Promise<string> {
    const { canSign, ttlMs } = this.#signer;
    if (!canSign) throw errors.TokenVerifyOnly;
    // At a later revision, the password may no longer be the one that was checked.
    const passwordId =
      revision === users.revision ? this.#passwordIdOf(username, users) : undefined;
    const expiresAtMs = this.#clock.wallMs() + ttlMs;
    return this.#signer.sign({
      username,
      revision,
      expiresAtMs,
      ...(passwordId && { passwordId }),
    });
  }

  /** A digest of the bcrypt hash. It hides the salt, so it does not help to guess passwords. */
  #passwordIdOf(username: string, users: Users): string | undefined {
    const hash = users.user(username)?.passwordHash;
    if (hash === undefined) return undefined;
    const digest = this.#digests.sha256();
    digest.update(hash);
    return digest.digest().toString("base64url", 0, PASSWORD_ID_BYTES);
  }

  /**
   * Like a simple token, a JWT has its user's current permissions until the password changes or
   * authentication is disabled. etcd refuses it for keys after any change to users or roles, and
   * some client libraries then fail until it expires. A token from etcd does not identify the
   * password, so any such change ends it, for administration too.
   */
  #currentCallerOf(known: Verified, users: Users): Caller | Outdated {
    const { caller, passwordId } = known;
    const outdated = { outdated: caller };
    if (passwordId === undefined) return caller.authRevision === users.revision ? caller : outdated;
    if (caller.authRevision < this.#validFromRevision()) return outdated;
    if (known.renewed?.authRevision === users.revision) return known.renewed;
    if (passwordId !== this.#passwordIdOf(caller.username, users)) return outdated;
    known.renewed = { username: caller.username, authRevision: users.revision };
    return known.renewed;
  }

  /**
   * The caller that a token identifies, or a rejection if the token has expired or `verify` has not
   * accepted it.
   */
  callerOf(token: string, users: Users): Caller | Outdated | TokenRejection {
    const known = this.#verified.get(token);
    if (known !== undefined) {
      if (this.#clock.wallMs() >= known.expiresAtMs) return { cause: "it has expired" };
      return this.#currentCallerOf(known, users);
    }
    if (token.length > TOKEN_CHARACTERS_MAX) {
      return { cause: `it is longer than ${TOKEN_CHARACTERS_MAX} characters` };
    }
    return this.#rejected.get(token) ?? { cause: "newer tokens have displaced it on this member" };
  }

  /** Whether the token is refused, but may become valid with entries that are not applied yet. */
  isAhead(token: string, users: Users): boolean {
    const found = this.callerOf(token, users);
    return "outdated" in found && found.outdated.authRevision > users.revision;
  }

  needsVerification(token: string): boolean {
    return token.length <= TOKEN_CHARACTERS_MAX && !this.#verified.has(token);
  }

  verify(token: string, requester?: Requester): Promise<void> {
    return this.#queue.run(async () => {
      if (!this.needsVerification(token)) return;
      const claims = await this.#signer.verify(token);
      if ("cause" in claims) return remember(this.#rejected, REJECTED_MAX, token, claims);
      const { username, revision, passwordId, expiresAtMs } = claims;
      const caller = { username, authRevision: revision };
      remember(this.#verified, VERIFIED_MAX, token, { caller, passwordId, expiresAtMs });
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
