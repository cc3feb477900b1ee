/** Polls the cluster until a condition holds or a timeout expires. */
import { CliError, ProgressReporter, type ProgressIo } from "#cli";
import { holdingTimers } from "#host";
import { sleep } from "#io";

const PAUSE_MS = 200;

/** The result of one poll. */
export type Found<T> =
  | { readonly is: "done"; readonly value: T }
  | {
      readonly is: "waiting";
      /** Why the wait continues, such as `m2 does not respond`. Used in the timeout error. */
      readonly why: string;
      /** The progress so far, out of `total`, for the progress bar. */
      readonly done?: number;
      readonly total?: number;
    };

export interface WaitOptions {
  /** The progress text shown on a terminal during the wait, such as `waiting for m2`. */
  readonly what: string;
  /** The timeout. It restarts whenever a poll reports progress (a higher `done`). */
  readonly timeoutMs: number;
  /** Advice that ends the timeout error. */
  readonly hint: string;
}

/**
 * Polls `check` until it is done. A CliError from `check` is rethrown; any other error counts as
 * still waiting. Throws CliError on timeout.
 */
export async function waitFor<T>(
  io: ProgressIo,
  options: WaitOptions,
  check: () => Promise<Found<T>>,
): Promise<T> {
  const now = (): number => performance.now();
  let endMs = now() + options.timeoutMs;
  let mostDone = 0;
  const progress = new ProgressReporter(io, { what: options.what, total: 0, unit: "things", now });
  try {
    for (;;) {
      const found: Found<T> = await check().catch(asWaiting);
      if (found.is === "done") return found.value;
      progress.show(found.done ?? 0, found.total ?? 0);
      if ((found.done ?? 0) > mostDone) {
        mostDone = found.done ?? 0;
        endMs = now() + options.timeoutMs;
      } else if (now() >= endMs) {
        const seconds = options.timeoutMs / 1000;
        throw new CliError(`${found.why}, after ${seconds} s; ${options.hint}`);
      }
      await sleep(holdingTimers, PAUSE_MS);
    }
  } finally {
    progress.end();
  }
}

function asWaiting(error: Error): { is: "waiting"; why: string } {
  if (error instanceof CliError) throw error;
  return { is: "waiting", why: error.message };
}
