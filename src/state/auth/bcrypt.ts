/** Password hashes in the form that etcd stores. */
import bcrypt from "bcrypt";
import { xxh32 } from "#base";
import type { PasswordHasher } from "#io";

/** How many bytes of a password bcrypt uses. It ignores the rest. */
export const PASSWORD_BYTES_MAX = 72;
const DEFAULT_COST = 10;

/** Hashes on libuv's thread pool. */
export function bcryptHasher(cost: number, concurrency: number): PasswordHasher {
  return {
    concurrency,
    async hash(password: Buffer): Promise<Buffer> {
      return Buffer.from(await bcrypt.hash(password, await bcrypt.genSalt(cost, "a")));
    },
    async verify(password: Buffer, hash: Buffer): Promise<boolean> {
      // Rewrite the prefix $2y$ to $2b$. htpasswd and PHP use $2y$ for the same algorithm, and etcd
      // accepts it.
      const known = hash.toString("latin1").replace(/^\$2y\$/, "$2b$");
      return known !== "" && bcrypt.compare(password.subarray(0, PASSWORD_BYTES_MAX), known);
    },
  };
}

/**
 * Hashes a plain-text password from a log entry. etcd 3.4 logs passwords unhashed, and each member
 * hashes them during apply. Holdfast members must all store the same hash, so the salt is derived
 * from `unique`. This blocks for about 60 ms, but only a WAL that is imported from etcd 3.4 has
 * such entries.
 */
export function hashInApply(password: string, unique: string): Buffer {
  const words = [1, 2, 3].map((seed) => xxh32(seed, Buffer.from(unique)) >>> 0);
  // 22 characters of bcrypt's alphabet; the last one has only two significant bits.
  const salt = `${words.map((word) => word.toString(36).padStart(7, ".")).join("")}.`;
  const bytes = Buffer.from(password).subarray(0, PASSWORD_BYTES_MAX);
  return Buffer.from(bcrypt.hashSync(bytes, `$2a$${DEFAULT_COST}$${salt}`));
}
