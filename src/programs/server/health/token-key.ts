/**
 * Rereads the JWT key files of --auth-token, so that a problem with them is reported before it
 * makes the member's next start fail.
 */
import { errorText } from "#base";
import { FileCheck, openJwtSigner, systemClock } from "#host";
import type { TokenSigner } from "#io";
import { parseAuthToken } from "../config/auth-token.ts";
import type { ServerConfig } from "../config/config.ts";

const INTERVAL_MS_MIN = 1_000;

export class TokenKey {
  /** The signer from the last successful read. Undefined with simple tokens. */
  signer: TokenSigner | undefined;
  readonly #check: FileCheck;
  #dueMs = 0;
  #reading: Promise<void> = Promise.resolve();

  constructor({ flags }: ServerConfig) {
    this.#check = new FileCheck("the key of --auth-token", async () => {
      try {
        const jwt = parseAuthToken(flags["auth-token"], () => undefined);
        this.signer = jwt && (await openJwtSigner(jwt));
        return undefined;
      } catch (error) {
        return errorText(error);
      }
    });
  }

  get failure(): string | undefined {
    return this.#check.failure;
  }

  /** Rereads the key, unless it was just read. Never rejects, but hangs if the file system does. */
  refresh(): Promise<void> {
    const nowMs = systemClock.monotonicMs();
    if (nowMs < this.#dueMs) return this.#reading;
    this.#dueMs = nowMs + INTERVAL_MS_MIN;
    return (this.#reading = this.#check.run());
  }
}
