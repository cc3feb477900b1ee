/**
 * The client interface and helpers shared by the patterns: higher-level operations such as
 * `kv.update`, `withLock` and `liveMap`.
 */
import type { Key } from "#base";
import type { Entropy } from "#io";
import { offAbort, onAbort } from "../abort.ts";
import type { Core } from "../core.ts";
import { cancelled, closing } from "../error.ts";
import type { Lease } from "../lease.ts";
import type { Bytes, ResponseHeader } from "../types.ts";
import type { FollowOptions, Subscription } from "../watch.ts";

export interface PatternContext {
  readonly core: Core;
  readonly namespace: Key;
  readonly entropy: Entropy;
  readonly lease: Lease;
  watch(key: Bytes, options?: FollowOptions): Subscription;
}

/**
 * Returns a controller that is also aborted by `signal` and by closing the client. Abort it when
 * the work is done, which detaches it from both.
 */
export function scopeOf(core: Core, signal: AbortSignal | undefined): AbortController {
  const scope = new AbortController();
  if (core.isClosed) scope.abort(closing());
  else if (signal?.aborted === true) scope.abort(cancelled());
  else {
    const cancel = (): void => scope.abort(cancelled());
    const forget = core.onClose(() => scope.abort(closing()));
    onAbort(signal, cancel);
    scope.signal.addEventListener("abort", () => {
      offAbort(signal, cancel);
      forget();
    });
  }
  return scope;
}

/** Watches for every change after a read. The watch fails if the cluster was restored since. */
export function watchAfter(
  context: PatternContext,
  key: Bytes,
  { header, incarnation }: { header: ResponseHeader; incarnation?: string | undefined },
  options: FollowOptions,
): Subscription {
  const from = { startRevision: header.revision + 1, incarnation };
  const watch = context.watch(key, { ...options, ...from, overlap: "always" });
  watch.continues(header);
  return watch;
}
