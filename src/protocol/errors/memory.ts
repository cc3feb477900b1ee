import { Code } from "./code.ts";
import { EtcdError } from "./error.ts";

/**
 * The client has used up its share of the memory for open watches and streams. See
 * [Limits](docs/limits.md).
 */
export const TOO_MANY_OPEN = new EtcdError(
  "TooManyOpen",
  Code.RESOURCE_EXHAUSTED,
  "holdfast: this client has too many open watches and streams for the member's memory; cancel " +
    "those that it no longer needs, or raise the member's memory limit",
);
