import { Code } from "#errors";
import { ClientError, shareAcrossCopies } from "./error.ts";
import type { Compare, Bytes } from "./types.ts";

/** A lock or a leadership may have passed to another client. `cause` says why. */
export class LockLostError extends ClientError {
  override readonly name = "LockLostError";
  /** Why the lock or leadership was lost. */
  override readonly cause: Error;
  /** The `fence` option of the write that was refused, if that is how the loss showed. */
  readonly fence: Compare | undefined;

  /** Creates the error for the lock or election `name`. */
  constructor(name: Bytes, cause: Error, fence?: Compare) {
    super(Code.ABORTED, `"${Buffer.from(name).toString()}" is no longer held: ${cause.message}`, {
      isUnprocessed: fence !== undefined,
    });
    this.cause = cause;
    this.fence = fence;
  }
}

shareAcrossCopies(LockLostError, "LockLostError");
