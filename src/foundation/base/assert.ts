/**
 * Assertions for conditions that only a bug in Holdfast can violate. They stay on in production.
 *
 * Never assert on data that a client, peer, disk or operator can influence: validate it and return
 * an error. Keep the message static, because a template string is built even when the condition
 * holds (about ten times the cost of the check).
 */
export class AssertionError extends Error {
  readonly context: unknown;

  constructor(message: string, context?: unknown) {
    super(context === undefined ? message : `${message}: ${JSON.stringify(context)}`);
    this.name = "AssertionError";
    this.context = context;
  }
}

/**
 * Details to print with a failed assertion. Only plain data is allowed: for a class instance, the
 * bundled program would also print its private members.
 */
type Context = string | number | boolean | undefined | null | readonly Context[] | ContextFields;
type ContextFields = { readonly [name: string]: Context };

export function assert(condition: boolean, message: string, context?: Context): asserts condition {
  if (!condition) throw new AssertionError(message, context);
}
