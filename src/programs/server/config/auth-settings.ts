/** Builds the member's password hasher and token signer from the auth flags. */
import { availableParallelism } from "node:os";
import { bcryptHasher } from "#auth";
import { openJwtSigner } from "#host";
import type { Logger } from "#io";
import type { AuthSettings } from "#member";
import { parseAuthToken } from "./auth-token.ts";
import type { ServerConfig } from "./config.ts";

const BCRYPT_COST = { min: 4, max: 31, default: 10 };
/**
 * Limits concurrent bcrypt hashes. They share libuv's pool, which may have only four threads, with
 * WAL writes.
 */
const BCRYPT_THREADS_MAX = 2;

/** Reads the JWT keys. Rejects with a ConfigError or a HostError. */
export async function openAuthSettings(
  { flags }: Pick<ServerConfig, "flags">,
  logger: Logger,
): Promise<AuthSettings> {
  const jwt = parseAuthToken(flags["auth-token"], (text) => logger.warn(text));
  let cost = flags["bcrypt-cost"];
  if (cost < BCRYPT_COST.min || cost > BCRYPT_COST.max) {
    logger.warn(
      `--bcrypt-cost ${cost} is not between ${BCRYPT_COST.min} and ${BCRYPT_COST.max}; using ` +
        `${BCRYPT_COST.default}`,
    );
    cost = BCRYPT_COST.default;
  }
  const threads = Math.max(1, Math.min(BCRYPT_THREADS_MAX, availableParallelism() - 1));
  return {
    hasher: bcryptHasher(cost, threads),
    signer: jwt && (await openJwtSigner(jwt)),
    simpleTokenTtlMs: flags["auth-token-ttl"] * 1_000,
  };
}
