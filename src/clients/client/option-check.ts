/**
 * Checks options from plain JavaScript, where a mistake would otherwise give a wrong result without
 * an error. A property that resembles no option is ignored, since callers pass larger objects.
 */
import { shown } from "./kv-messages.ts";

export interface Rule {
  /** What the value must be, for the error message. */
  readonly expected: string;
  /** Never called with undefined or null, which leave an option unset. */
  accepts(value: unknown): boolean;
  /** Names that other clients have for the option, and that do not resemble ours. */
  readonly alias?: readonly string[];
}

/** The options of all calls. One object may serve several calls, so these are no misspellings. */
const ALL_NAMES = new Set<string>();

/** The options of one kind of call. */
export class OptionCheck {
  readonly #rules: ReadonlyMap<string, Rule>;

  constructor(rules: Readonly<Record<string, Rule>>) {
    this.#rules = new Map(Object.entries(rules));
    for (const name of this.#rules.keys()) ALL_NAMES.add(name);
  }

  /** Throws TypeError for an invalid value or a misspelled name. */
  check(options: object): void {
    // Other clients take a TTL or a lease in this place.
    if (options && typeof options !== "object" && this.#rules.has("ttlSeconds")) {
      throw new TypeError(`the options must be an object, not ${shown(options)}`);
    }
    const given = options as Readonly<Record<string, unknown>>;
    for (const name in given) {
      const value = given[name];
      if (value === undefined || value === null) continue;
      const rule = this.#rules.get(name);
      if (rule === undefined) this.#checkName(name, given);
      else if (!rule.accepts(value)) {
        throw new TypeError(`${name} must be ${rule.expected}, not ${shown(value)}`);
      }
    }
  }

  #checkName(name: string, given: Readonly<Record<string, unknown>>): void {
    const isOurs = ALL_NAMES.has(name);
    for (const [known, { alias }] of this.#rules) {
      const isMeant = alias?.includes(name) === true || (!isOurs && resembles(name, known));
      if (isMeant && given[known] === undefined) {
        throw new TypeError(`unknown option "${name}": did you mean "${known}"?`);
      }
    }
  }
}

/** In a shorter name, one different letter more likely makes another word. */
const TYPO_LENGTH_MIN = 5;

function resembles(name: string, known: string): boolean {
  const [a, b] = [stemOf(name), stemOf(known)];
  return a === b || (b.length >= TYPO_LENGTH_MIN && isOneEditApart(a, b));
}

/** The name without case, separators, unit or filler: `with_lease_id` becomes `lease`. */
function stemOf(name: string): string {
  const letters = name.toLowerCase().replace(/[_-]/g, "");
  return letters.replace(/^(with|is)(?=.)|(?<=.)(id|ms|millis|(milli)?sec(ond)?s?)$/g, "");
}

/** Whether one letter was added, dropped, replaced or swapped with the next. */
function isOneEditApart(a: string, b: string): boolean {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at += 1;
  const isRestEqual = (skipA: number, skipB: number): boolean =>
    a.slice(at + skipA) === b.slice(at + skipB);
  const isSwap = a[at] === b[at + 1] && a[at + 1] === b[at] && isRestEqual(2, 2);
  return isSwap || isRestEqual(1, 1) || isRestEqual(1, 0) || isRestEqual(0, 1);
}
