/** Hashes and verifies passwords through a bounded queue, and remembers recent successes. */
import { PASSWORD_BYTES_MAX } from "#auth";
import { errors } from "#errors";
import type { Digests, Entropy, PasswordHasher } from "#io";
import type { Requester } from "#scheduler";
import { BoundedQueue } from "./bounded-queue.ts";

/** Limit on queued password checks. At the default bcrypt cost the last one waits about 30 s. */
export const PASSWORD_CHECKS_WAITING_MAX = 512;
/** The cache of successful checks is cleared when it grows beyond this size. */
const REMEMBERED_MAX = 10_000;

export class Passwords {
  readonly #hasher: PasswordHasher;
  readonly #digests: Digests;
  readonly #entropy: Entropy;
  readonly #queue: BoundedQueue;
  /**
   * A cache of successful checks, as salted digests of (hash, password) pairs. It saves bcrypt work
   * for the v2 API, which sends the password with every request, and when many clients log in at
   * once. Wrong passwords are not cached, so each guess costs a full bcrypt check.
   */
  readonly #matched = new Set<string>();
  #salt: Buffer | undefined;

  constructor(hasher: PasswordHasher, digests: Digests, entropy: Entropy) {
    this.#hasher = hasher;
    this.#digests = digests;
    this.#entropy = entropy;
    this.#queue = new BoundedQueue(hasher.concurrency, PASSWORD_CHECKS_WAITING_MAX);
  }

  async hash(password: string): Promise<Buffer> {
    const bytes = Buffer.from(password);
    if (bytes.length > PASSWORD_BYTES_MAX) throw errors.PasswordTooLong;
    return this.#queue.run(() => this.#hasher.hash(bytes));
  }

  /** Checks a password. A queued check is skipped if `isAbandoned` says its caller has left. */
  async matches(
    password: string,
    hash: Buffer,
    isAbandoned: () => boolean,
    requester?: Requester,
  ): Promise<boolean> {
    const bytes = Buffer.from(password).subarray(0, PASSWORD_BYTES_MAX);
    const pair = this.#digestOf(hash, bytes);
    if (this.#matched.has(pair)) return true;
    return this.#queue.run(async () => {
      if (isAbandoned()) throw errors.Timeout;
      if (this.#matched.has(pair)) return true;
      if (!(await this.#hasher.verify(bytes, hash))) return false;
      if (this.#matched.size >= REMEMBERED_MAX) this.#matched.clear();
      this.#matched.add(pair);
      return true;
    }, requester);
  }

  #digestOf(hash: Buffer, password: Buffer): string {
    this.#salt ??= this.#entropy.bytes(32);
    const digest = this.#digests.sha256();
    for (const part of [this.#salt, Buffer.from(`${hash.length}:`), hash, password]) {
      digest.update(part);
    }
    return digest.digest().toString("latin1");
  }
}
