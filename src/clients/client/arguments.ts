/**
 * Checks and converts the arguments of public methods. Whatever a reader returns is the client's
 * own: the caller may change its objects and buffers afterwards.
 */

/** Returns the argument in the one type that the client works with, or throws TypeError. */
export type Reader<T> = (given: unknown, name: string) => T;

/** Describes an argument for an error message, with its type, since "5" and 5 look the same. */
export function shown(given: unknown): string {
  if (typeof given === "string") return `the string "${given}"`;
  if (typeof given === "number" || typeof given === "bigint") return `the ${typeof given} ${given}`;
  return kindOf(given);
}

/** Like `shown`, for an argument that may hold a secret. */
function kindOf(given: unknown): string {
  if (given === undefined || given === null) return String(given);
  const type = typeof given === "object" ? given.constructor?.name : undefined;
  return `a value of type ${type ?? typeof given}`;
}

/** Returns a reader that passes on the values for which `accepts` is true. */
export function reader<T>(
  expected: string,
  accepts: (given: never) => boolean,
  show = shown,
): Reader<T> {
  return (given, name) => {
    if (accepts(given as never)) return given as T;
    throw new TypeError(`${name} must be ${expected}, not ${show(given)}`);
  };
}

export const readFlag = reader<boolean>("true or false", (given) => typeof given === "boolean");
export const readText = reader<string>("a string", (given) => typeof given === "string", kindOf);
export const readInteger = reader<number>("an integer", Number.isInteger);

export const readCount = reader<number>(
  "an integer of at least 0",
  (given) => Number.isInteger(given) && given >= 0,
);

export const readPositive = reader<number>(
  "a positive integer",
  (given) => Number.isInteger(given) && given > 0,
);

export const readMs = reader<number>(
  "a number of milliseconds",
  (given) => typeof given === "number" && !Number.isNaN(given),
);

/** Lease IDs are signed, and member IDs are not. */
export const readId = reader<bigint>(
  "a bigint of 64 bits (BigInt(text) converts a decimal string)",
  (given) => typeof given === "bigint" && given >= -(2n ** 63n) && given < 2n ** 64n,
);

export const readSignal = reader<AbortSignal>(
  "an AbortSignal",
  (given?: AbortSignal) => typeof given?.addEventListener === "function" && "aborted" in given,
);

export const readFunction = reader<never>("a function", (given) => typeof given === "function");

export function oneOf<const N extends string>(...names: readonly N[]): Reader<N> {
  return reader(`one of "${names.join('", "')}"`, (given) => names.includes(given));
}

export function listOf<T>(read: Reader<T>): Reader<T[]> {
  return (given, name) => {
    if (!Array.isArray(given)) throw new TypeError(`${name} must be an array, not ${shown(given)}`);
    const items: T[] = [];
    for (const item of given) items.push(read(item, name));
    return items;
  };
}

/** Like `readBytes`, but shares the caller's memory. Use the result before the call returns. */
export function borrowBytes(given: unknown, name: string): Buffer {
  if (typeof given === "string") {
    if (given.isWellFormed()) return Buffer.from(given);
    throw new TypeError(`${name} has a lone surrogate, which UTF-8 cannot encode; pass bytes`);
  }
  if (Buffer.isBuffer(given)) return given;
  if (ArrayBuffer.isView(given)) {
    return Buffer.from(given.buffer, given.byteOffset, given.byteLength);
  }
  throw new TypeError(`${name} must be a string or bytes, not ${shown(given)}`);
}

export function readBytes(given: unknown, name: string): Buffer {
  const bytes = borrowBytes(given, name);
  return typeof given === "string" ? bytes : Buffer.from(bytes);
}

/** Like `readBytes`, but keeps text as it is, which spares most requests a Buffer for their key. */
export function readKey(given: unknown): string | Buffer {
  return typeof given === "string" && given.isWellFormed() ? given : readBytes(given, "the key");
}

/** Throws if an argument after the first `count` is not undefined. */
export function refuseSurplus(method: string, given: ArrayLike<unknown>, count: number): void {
  for (let at = count; at < given.length; at += 1) {
    if (given[at] === undefined) continue;
    const limit = count === 0 ? "no arguments" : `at most ${count} argument${count > 1 ? "s" : ""}`;
    throw new TypeError(`${method} takes ${limit}, but argument ${at + 1} is ${kindOf(given[at])}`);
  }
}

type Method = (this: unknown, ...given: unknown[]) => unknown;

/**
 * Makes the methods of `target`, or `only` some, refuse more arguments than they declare. An async
 * method rejects, and any other throws. `counts` has the number for each method with a default or
 * rest parameter, which a function's `length` leaves out.
 */
export function limitArguments<T extends object>(
  owner: string,
  target: T,
  { counts, only }: { counts?: { [Name in keyof T]?: number }; only?: (keyof T & string)[] } = {},
): void {
  for (const name of only ?? Object.getOwnPropertyNames(target)) {
    const value: unknown = Object.getOwnPropertyDescriptor(target, name)?.value;
    if (typeof value !== "function" || name === "constructor") continue;
    const method = value as Method;
    const count = counts?.[name as keyof T] ?? method.length;
    const isAsync = method.constructor.name === "AsyncFunction";
    const checked: Method = function (...given) {
      refuseSurplus(`${owner}.${name}`, given, count);
      return method.apply(this, given);
    };
    const rejecting: Method = async function (...given) {
      return await checked.apply(this, given);
    };
    const withSurplus = isAsync ? rejecting : checked;
    // Only forwards its arguments, so that V8 allocates nothing for them.
    const limited: Method = function (...given) {
      return given.length > count ? withSurplus.apply(this, given) : method.apply(this, given);
    };
    Object.defineProperty(limited, "name", { value: name });
    Object.defineProperty(target, name, { value: limited });
  }
}

/** A reader for each option of `T` and for no other, so that a type offers what its call takes. */
export type Rules<T> = { readonly [Name in keyof T]-?: Reader<NonNullable<T[Name]>> };

const NO_OPTIONS = Object.freeze({});

/**
 * Returns a reader of options, whose `name` is the method. It refuses every name that `rules` lack,
 * and leaves out options that are undefined or null. `checkTogether` throws for a combination in
 * which an option would have no effect.
 */
export function optionsReader<T>(rules: Rules<T>, checkTogether?: (options: T) => void): Reader<T> {
  const readers = new Map<string, Reader<unknown>>(Object.entries(rules));
  return (given, method) => {
    if (given === undefined || given === null) return NO_OPTIONS as T;
    const named = propertiesOf(given, method);
    const options: Record<string, unknown> = {};
    for (const name in named) {
      const value = named[name];
      if (value === undefined || value === null) continue;
      const read = readers.get(name);
      if (read === undefined) {
        const known = [...readers.keys()].join(", ");
        throw new TypeError(`${method} has no option "${name}"; its options are ${known}`);
      }
      options[name] = read(value, name);
    }
    checkTogether?.(options as T);
    return options as T;
  };
}

/** Includes the getters of an instance of a class, such as an AbortController's `signal`. */
function propertiesOf(given: object, method: string): Readonly<Record<string, unknown>> {
  let parent: object | null = Object.getPrototypeOf(given);
  if (parent === Object.prototype) return given as Record<string, unknown>;
  if (typeof given !== "object" || "then" in given || Symbol.iterator in given) {
    throw new TypeError(`${method} takes its options as an object, not ${kindOf(given)}`);
  }
  const properties: Record<string, unknown> = { ...given };
  // A test runner such as Jest has an Object.prototype of its own.
  for (; parent && Object.getPrototypeOf(parent); parent = Object.getPrototypeOf(parent)) {
    for (const name of Object.getOwnPropertyNames(parent)) {
      const value: unknown = Reflect.get(given, name);
      if (typeof value !== "function") properties[name] = value;
    }
  }
  return properties;
}

/** Throws if more than one of the options `names` is on. */
export function refuseTogether<T>(options: T, ...names: readonly (keyof T & string)[]): void {
  let first: string | undefined;
  for (const name of names) {
    const value = options[name];
    if (value === undefined || value === false || value === 0n) continue;
    if (first !== undefined) {
      throw new TypeError(`${first} and ${name} exclude each other: give one of them`);
    }
    first = name;
  }
}
