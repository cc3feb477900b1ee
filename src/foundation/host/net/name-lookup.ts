/**
 * Resolves host names for connections that are redialed repeatedly.
 *
 * The system resolver runs only a few lookups at a time, and an unanswered lookup lasts much longer
 * than a dial timeout. Redialing one unresolvable name could therefore block all lookups. To
 * prevent that, each name has at most one lookup in flight. If a lookup is slow or fails
 * temporarily, the name's previous addresses are used.
 */
import type { LookupAddress, LookupOptions } from "node:dns";
import type { LookupFunction } from "node:net";

/** If a DNS lookup takes longer than this, the name's previous addresses are used. */
const WAIT_MS_MAX = 500;
/** Number of cached names. The oldest is evicted first. */
const NAMES_MAX = 256;

type Callback = Parameters<LookupFunction>[2];
type System = (
  name: string,
  options: { all: true },
  callback: (error: NodeJS.ErrnoException | null, addresses: LookupAddress[]) => void,
) => void;

/** Loads node:dns on demand, since commands that are given IP addresses do not need it. */
const lookupOnce: System = (name, options, callback) =>
  process.getBuiltinModule("node:dns").lookup(name, options, callback);

export class NameLookup {
  readonly #system: System;
  readonly #running = new Map<string, Promise<readonly LookupAddress[]>>();
  readonly #known = new Map<string, readonly LookupAddress[]>();

  constructor(system: System = lookupOnce) {
    this.#system = system;
  }

  /** Pass this as the `lookup` option to `connect` of node:net or node:tls. */
  readonly lookup: LookupFunction = (name, options, callback) => {
    void this.#answer(name, options, callback);
  };

  async #answer(name: string, options: LookupOptions, callback: Callback): Promise<void> {
    let found: readonly LookupAddress[];
    try {
      found = await this.addresses(name);
    } catch (error) {
      return callback(error as NodeJS.ErrnoException, "");
    }
    const fitting = found.filter(({ family }) => isWanted(family, options));
    const [first] = fitting;
    if (first === undefined) callback(notFound(name), "");
    else if (options.all === true) callback(null, fitting);
    else callback(null, first.address, first.family);
  }

  /** All addresses of `name`. Rejects if it has none. */
  addresses(name: string): Promise<readonly LookupAddress[]> {
    const running = this.#running.get(name) ?? this.#begin(name);
    const known = this.#known.get(name);
    if (known === undefined) return running;
    return new Promise((resolve, reject) => {
      const limit = setTimeout(() => resolve(known), WAIT_MS_MAX);
      running
        .then(resolve, (error: NodeJS.ErrnoException) => {
          if (error.code === "EAI_AGAIN") resolve(known);
          else reject(error);
        })
        .finally(() => clearTimeout(limit));
    });
  }

  #begin(name: string): Promise<readonly LookupAddress[]> {
    const { promise, resolve, reject } = Promise.withResolvers<readonly LookupAddress[]>();
    this.#running.set(name, promise);
    this.#system(name, { all: true }, (error, addresses) => {
      this.#running.delete(name);
      if (error !== null) return reject(error);
      this.#keep(name, addresses);
      resolve(addresses);
    });
    return promise;
  }

  #keep(name: string, addresses: readonly LookupAddress[]): void {
    this.#known.delete(name);
    this.#known.set(name, addresses);
    const [oldest] = this.#known.keys();
    if (this.#known.size > NAMES_MAX && oldest !== undefined) this.#known.delete(oldest);
  }
}

function isWanted(family: number, options: LookupOptions): boolean {
  const wanted = options.family ?? 0;
  return wanted === 0 || wanted === family || wanted === `IPv${family}`;
}

function notFound(name: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), { code: "ENOTFOUND" });
}
