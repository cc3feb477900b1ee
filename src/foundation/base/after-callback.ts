const RESOLVED = Promise.resolve();

/**
 * Calls `run` after the current callback, before the event loop continues. Cheaper than
 * queueMicrotask, which allocates an AsyncResource. If `run` throws, it is an unhandled rejection.
 */
export function afterCallback(run: () => void): void {
  void RESOLVED.then(run);
}
