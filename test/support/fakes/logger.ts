import type { Logger } from "#io";

/** A logger that discards its lines, except at the levels for which the test gives a function. */
export function fakeLogger(levels: Partial<Logger> = {}): Logger {
  const discard = (): void => undefined;
  const silent = { debug: discard, info: discard, warn: discard, error: discard };
  const logger: Logger = { ...silent, isEnabled: () => true, child: () => logger, ...levels };
  return logger;
}
