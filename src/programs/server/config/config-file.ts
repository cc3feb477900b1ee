/**
 * The configuration file: YAML or JSON (which is YAML), with etcd's keys in any case. Top-level
 * keys are names of flags; the security and socket keys are nested. Durations are whole
 * nanoseconds, or text as for a flag. Unlike etcd, it reports unknown keys by name, and errors with
 * line and column.
 */
import { addSetting, isValue, type Settings } from "./command-line.ts";
import { ConfigError } from "./config-error.ts";
import { NESTED, NOT_IN_FILES, type Section, Unsupported } from "./config-keys.ts";
import { FLAG_BY_NAME, type Flag, isOwn } from "./flag-table.ts";
import {
  entriesOf,
  type Entry,
  isNull,
  isScalar,
  type Mapping,
  parseMappings,
  type Value,
} from "./yaml-values.ts";

/** A larger configuration file is rejected. */
const FILE_BYTES_MAX = 1024 * 1024;
/**
 * A duration without a unit is in nanoseconds, so a small number is probably a mistake. For a
 * configuration key that only Holdfast has, a value below this (100 ms) is an error.
 */
const OWN_BARE_NANOSECONDS_MIN = 100_000_000;
/**
 * For a configuration key that etcd also has, a duration without a unit causes only a warning, and
 * only if it is below this (1 ms).
 */
const ETCD_BARE_NANOSECONDS_MIN = 1_000_000;

const TOP: Section = {
  ...Object.fromEntries(FLAG_BY_NAME.keys().map((name) => [name, name])),
  ...NESTED,
};

type Warn = (message: string, key: string) => void;

/** Reads the settings of `text`. Throws ConfigError with path, line and column. */
export function readConfigFile(path: string, text: string, warn: Warn): Settings {
  if (text.length > FILE_BYTES_MAX) {
    throw new ConfigError(`${path} is larger than ${FILE_BYTES_MAX} bytes`);
  }
  const reader = new Reader(warn);
  const [first = new Map(), ...later] = parseMappings(path, text);
  reader.read("", TOP, first);
  for (const mapping of later) reader.checkIgnored(mapping);
  return reader.settings;
}

class Reader {
  readonly settings: Settings = new Map();
  /** The key that has set each flag. */
  readonly #keys = new Map<Flag, string>();
  readonly #warn: Warn;
  #isInFirstDocument = true;

  constructor(warn: Warn) {
    this.#warn = warn;
  }

  /** etcd reads only the first document. Refuses a key of a later one that would have an effect. */
  checkIgnored(mapping: Mapping): void {
    this.#isInFirstDocument = false;
    this.read("", TOP, mapping);
  }

  read(prefix: string, section: Section, mapping: Mapping): void {
    for (const [name, entries] of Map.groupBy(entriesOf(mapping), ({ key }) => folded(key.text))) {
      const meaning = Object.hasOwn(section, name) ? section[name] : undefined;
      if (meaning === undefined || NOT_IN_FILES.has(name)) {
        const problem =
          meaning === undefined
            ? "unknown key in the configuration file, ignored"
            : "as in etcd, this flag has no effect in a file";
        for (const { key } of entries) this.#warn(`${key.place}: ${problem}`, prefix + key.text);
        continue;
      }
      const accumulates = FLAG_BY_NAME.get(name)?.accumulates === true;
      for (const entry of this.#effective(entries, accumulates))
        this.#take(prefix + entry.key.text, meaning, entry);
    }
  }

  /**
   * Of the entries of one key, those that take effect, in order. As in etcd, the last of each
   * spelling wins, and the spellings are applied in sorted order, so lower case comes last.
   */
  #effective(entries: readonly Entry[], accumulates: boolean): Entry[] {
    const lastOf = new Map(entries.map((entry) => [entry.key.text, entry]));
    return entries
      .filter((entry) => {
        const { text, place } = entry.key;
        const last = lastOf.get(text) as Entry;
        if (last === entry) return true;
        if (entry.isMerged) return false;
        if (last.isMerged && !isSame(entry.value, last.value)) {
          throw new ConfigError(
            `${place}: a later "<<" also sets "${text}", which etcd would use and other YAML ` +
              'tools would not; put "<<" before this key, or remove the key',
          );
        }
        if (accumulates) return !last.isMerged;
        this.#warn(`${place}: duplicate key; the later value is used`, text);
        return false;
      })
      .sort((a, b) => Buffer.compare(Buffer.from(a.key.text), Buffer.from(b.key.text)));
  }

  #take(key: string, meaning: Section[string], entry: Entry): void {
    const { value } = entry;
    const { place } = entry.key;
    // A key without a value leaves the default.
    if (isNull(value)) return;
    if (typeof meaning === "string")
      return this.#set(FLAG_BY_NAME.get(meaning) as Flag, key, entry);
    if (meaning instanceof Unsupported) {
      if (isEmpty(value)) return;
      throw new ConfigError(`${place}: "${key}" is not supported; ${meaning.advice}`);
    }
    if (!(value instanceof Map)) throw new ConfigError(`${place}: "${key}" must be a mapping`);
    this.read(`${key}.`, meaning, value);
  }

  #set(flag: Flag, key: string, entry: Entry): void {
    const { place } = entry.key;
    const text = textOf(entry.value, flag);
    if (text === "" && flag.kind !== "string") return;
    if (!this.#isInFirstDocument) {
      if (flag.ignored !== undefined || text === this.settings.get(flag.name)) return;
      throw new ConfigError(
        `${place}: "${key}" would have no effect, because only the first YAML document is read; ` +
          'remove the "---" or "..." before it, or remove the key',
      );
    }
    if (text === undefined || !isValue(flag, text)) {
      throw new ConfigError(`${place}: "${key}" must be ${WANTED[flag.kind]}`);
    }
    if (text.includes("\ufffd")) {
      const problem = "is not valid UTF-8; save the file as UTF-8";
      throw new ConfigError(`${place}: the value of "${key}" ${problem}`);
    }
    // The flag's value would be split there, and so allow other names than the file does.
    if (
      flag.name === "peer-cert-allowed-cn" &&
      Array.isArray(entry.value) &&
      text.split(",").length > entry.value.length
    ) {
      throw new ConfigError(
        `${place}: a name in "${key}" has a comma, which is not supported; use "allowed-hostname"`,
      );
    }
    if (flag.kind === "duration" || flag.takesNanoseconds) this.#checkUnit(flag, key, entry);
    this.#checkConflict(flag, key, text, place);
    this.#keys.set(flag, key);
    addSetting(this.settings, flag, text);
  }

  /** Some flags have several keys. One may replace another's default, as a sample file has it. */
  #checkConflict(flag: Flag, key: string, text: string, place: string): void {
    const [earlier, value] = [this.#keys.get(flag), this.settings.get(flag.name)];
    if (earlier === undefined || flag.accumulates || value === text) return;
    if (folded(earlier) === folded(key)) {
      return this.#warn(`${place}: duplicate key; this value replaces that of "${earlier}"`, key);
    }
    if (value === flag.default) return;
    throw new ConfigError(
      `${place}: "${key}" and "${earlier}" give --${flag.name} different values; remove one`,
    );
  }

  /**
   * Checks for a duration whose unit was forgotten. A bare number means nanoseconds, so
   * `backup-retention: 86400` would delete the backups. Such a small number is an error for
   * Holdfast's own keys, but only a warning for etcd's keys, since a file that etcd accepts must
   * still work.
   */
  #checkUnit(flag: Flag, key: string, { key: { place }, value: given }: Entry): void {
    const value = isScalar(given) ? given.value : undefined;
    if (typeof value !== "number" || value <= 0) return;
    const problem = `a duration without a unit counts nanoseconds; write one, as in "${value}s"`;
    if (isOwn(flag)) {
      if (value >= OWN_BARE_NANOSECONDS_MIN) return;
      throw new ConfigError(`${place}: "${key}" is too short: ${problem}`);
    }
    if (value < ETCD_BARE_NANOSECONDS_MIN) this.#warn(`${place}: ${problem}`, key);
  }
}

const WANTED: Readonly<Record<Flag["kind"], string>> = {
  bool: "true or false",
  duration: 'nanoseconds, or a string such as "5s"',
  int: "an integer",
  uint: "a non-negative integer",
  list: "a list or a comma-separated string",
  string: "a string",
  urls: "a list or a comma-separated string of URLs",
};

/** Through upper case, because Go also takes a long s for an s. */
function folded(key: string): string {
  return key.toUpperCase().toLowerCase();
}

function isEmpty(value: Value): boolean {
  return isScalar(value) ? value.text === "" : [...(value ?? [])].length === 0;
}

function isSame(a: Value, b: Value): boolean {
  return a === b || (isScalar(a) && isScalar(b) && a.value === b.value);
}

/** The value as flag text, or undefined if it does not fit the flag's kind. */
function textOf(given: Value, flag: Flag): string | undefined {
  if (Array.isArray(given)) {
    if (flag.kind !== "list" && flag.kind !== "urls") return undefined;
    return given.every(isScalar) ? given.map(({ text }) => text).join(",") : undefined;
  }
  if (!isScalar(given)) return undefined;
  const { value, text } = given;
  const isInteger = typeof value === "bigint" || Number.isInteger(value);
  if (flag.takesNanoseconds && isInteger) return `${String(value)}ns`;
  // Use the text as written. YAML would turn a retention of 08 or 1e3 into a number, and the name
  // "no" into a boolean.
  if (flag.kind === "string" || flag.kind === "list") return text;
  if (typeof value === "boolean") return flag.kind === "bool" ? String(value) : text;
  if (typeof value !== "number" && typeof value !== "bigint") return text;
  if (flag.kind === "duration") return isInteger ? `${value}ns` : undefined;
  return String(value);
}
