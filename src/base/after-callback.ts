const RESOLVED = Promise.resolve();

/**
 * Calls `run` once the present callback has run, before the event loop goes on. As queueMicrotask,
 * for which Node makes an AsyncResource each time; what `run` throws is an unhandled rejection.
 */
export function afterCallback(run: () => void): void {
  void RESOLVED.then(run);
}
