/** A password hasher without cryptography or threads, for deterministic tests. */
import type { PasswordHasher } from "#io";

export function plainHasher(): PasswordHasher {
  let salts = 0;
  return {
    concurrency: 1,
    hash(password: Buffer): Promise<Buffer> {
      salts += 1;
      return Promise.resolve(Buffer.from(`${salts}:${password.toString("hex")}`));
    },
    verify(password: Buffer, hash: Buffer): Promise<boolean> {
      return Promise.resolve(hash.toString().split(":")[1] === password.toString("hex"));
    },
  };
}
