/**
 * Thrown for undecodable input. The message is static, the position is a field and there is no
 * stack trace, so creating one is cheap for any input.
 *
 * Callers convert it to their protocol's error. It must never crash the process.
 */
export class MalformedError extends Error {
  /** Byte position in the input at which reading stopped. */
  readonly offset: number;

  constructor(message: string, offset: number) {
    const limit = Error.stackTraceLimit;
    Error.stackTraceLimit = 0;
    super(message);
    Error.stackTraceLimit = limit;
    this.name = "MalformedError";
    this.offset = offset;
  }
}

/** The result of `read`, or undefined if it throws MalformedError. */
export function unlessMalformed<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof MalformedError) return undefined;
    throw error;
  }
}
