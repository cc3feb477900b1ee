/** Distinguishes a write that certainly failed from a write that may have been applied. */
import { ClientError, isRefusal, shareAcrossCopies } from "../error.ts";
import type { UnaryOptions } from "../unary-call.ts";

/** A write may have been applied, or may still be. Repeating it could apply it twice. */
export class OutcomeUnknownError extends ClientError {
  override readonly name = "OutcomeUnknownError";
  /** The failure that hid the write's result, such as a timeout. */
  override readonly cause: ClientError;

  /** Wraps the failure of a write, and keeps its code and endpoint. */
  constructor(cause: ClientError) {
    const advice = "read the key before you repeat it";
    super(cause.code, `the write may or may not have been applied (${cause.message}): ${advice}`, {
      ...(cause.endpoint !== undefined && { endpoint: cause.endpoint }),
    });
    this.cause = cause;
  }
}

shareAcrossCopies(OutcomeUnknownError, "OutcomeUnknownError");

/**
 * Wraps `error` in OutcomeUnknownError if the write may have been applied, so that the caller does
 * not assume that it failed.
 */
export function failureOf(error: unknown, mayBeApplied: boolean): unknown {
  const isMisleading = error instanceof ClientError && !(error instanceof OutcomeUnknownError);
  return mayBeApplied && isMisleading ? new OutcomeUnknownError(error) : error;
}

/**
 * Sends one write. If it fails but may have been applied, rejects with OutcomeUnknownError.
 *
 * A write that fails with `NoSpace` may already have been applied, but cannot be applied later. For
 * that error, `isUnchanged` is called to check whether the write took effect.
 */
export async function write<O extends UnaryOptions, R>(
  options: O,
  send: (options: O) => Promise<R>,
  isUnchanged?: () => Promise<boolean>,
): Promise<{ response: R; wasRepeated: boolean }> {
  let unanswered = 0;
  try {
    const response = await send({ ...options, onUnknownOutcome: () => (unanswered += 1) });
    return { response, wasRepeated: unanswered > 0 };
  } catch (error) {
    const isCleared = unanswered === 1 && isRefusal(error, "NoSpace") && (await isUnchanged?.());
    throw failureOf(error, unanswered > 0 && isCleared !== true);
  }
}
