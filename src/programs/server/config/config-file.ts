/**
 * The configuration file: YAML or JSON (which is YAML), with etcd's keys. Top-level keys are names
 * of flags; the security and socket keys are nested. Durations are whole nanoseconds, or text as
 * for a flag. Unlike etcd, it reports unknown keys by name, and errors with line and
 * column.
 */
import {
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  type Pair,
  parseDocument,
  type YAMLMap,
} from "yaml";
import { addSetting, isValue, type Settings } from "./command-line.ts";
import { ConfigError } from "./config-error.ts";
import { FLAG_BY_NAME, type Flag, isOwn } from "./flag-table.ts";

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

/** A section of the file. Maps each key to the name of its flag, or to a nested section. */
interface Section {
  readonly [key: string]: string | Section;
}

const NESTED: Readonly<Record<string, Section>> = {
  "client-transport-security": {
    "cert-file": "cert-file",
    "key-file": "key-file",
    "client-cert-file": "client-cert-file",
    "client-key-file": "client-key-file",
    "client-cert-auth": "client-cert-auth",
    "trusted-ca-file": "trusted-ca-file",
    "auto-tls": "auto-tls",
    "allowed-hostname": "client-cert-allowed-hostname",
    "allowed-hostnames": "client-cert-allowed-hostname",
    "crl-file": "client-crl-file",
  },
  "peer-transport-security": {
    "cert-file": "peer-cert-file",
    "key-file": "peer-key-file",
    "client-cert-file": "peer-client-cert-file",
    "client-key-file": "peer-client-key-file",
    "client-cert-auth": "peer-client-cert-auth",
    "trusted-ca-file": "peer-trusted-ca-file",
    "auto-tls": "peer-auto-tls",
    "allowed-cn": "peer-cert-allowed-cn",
    "allowed-cns": "peer-cert-allowed-cn",
    "allowed-hostname": "peer-cert-allowed-hostname",
    "allowed-hostnames": "peer-cert-allowed-hostname",
    "crl-file": "peer-crl-file",
    "skip-client-san-verification": "peer-skip-client-san-verification",
  },
  "socket-options": {
    "reuse-port": "socket-reuse-port",
    "reuse-address": "socket-reuse-address",
  },
  "discovery-config": {
    token: "discovery-token",
    client: {
      endpoints: "discovery-endpoints",
      "dial-timeout": "discovery-dial-timeout",
      "request-timeout": "discovery-request-timeout",
      "keepalive-time": "discovery-keepalive-time",
      "keepalive-timeout": "discovery-keepalive-timeout",
      secure: {
        cert: "discovery-cert",
        key: "discovery-key",
        cacert: "discovery-cacert",
        "insecure-transport": "discovery-insecure-transport",
        "insecure-skip-tls-verify": "discovery-insecure-skip-tls-verify",
      },
      auth: { username: "discovery-user", password: "discovery-password" },
    },
    // Holdfast also accepts the flag names as keys in this section. etcd does not.
    "discovery-token": "discovery-token",
    "discovery-endpoints": "discovery-endpoints",
    "discovery-dial-timeout": "discovery-dial-timeout",
    "discovery-request-timeout": "discovery-request-timeout",
    "discovery-keepalive-time": "discovery-keepalive-time",
    "discovery-keepalive-timeout": "discovery-keepalive-timeout",
    "discovery-insecure-transport": "discovery-insecure-transport",
    "discovery-insecure-skip-tls-verify": "discovery-insecure-skip-tls-verify",
    "discovery-cert": "discovery-cert",
    "discovery-key": "discovery-key",
    "discovery-cacert": "discovery-cacert",
    "discovery-user": "discovery-user",
    "discovery-password": "discovery-password",
  },
};

/** Flags that etcd does not read from a file, though its sample file has discovery-fallback. */
const NOT_IN_FILES = new Set(["config-file", "version", "discovery-fallback"]);

/** Reads the settings of `text`. Throws ConfigError with path, line and column. */
export function readConfigFile(
  path: string,
  text: string,
  warn: (message: string, key: string) => void,
): Settings {
  if (text.length > FILE_BYTES_MAX) {
    throw new ConfigError(`${path} is larger than ${FILE_BYTES_MAX} bytes`);
  }
  const lineCounter = new LineCounter();
  // Normalize line endings. YAML allows a lone CR, but the parser does not treat it as a line end,
  // and could read the whole file as one comment.
  const document = parseDocument(text.replaceAll(/\r\n?/g, "\n"), {
    lineCounter,
    // With "silent", a second document would be dropped without an error.
    logLevel: "error",
    // As in etcd: yes, no, on and off are booleans, and duplicate keys are allowed.
    version: "1.1",
    uniqueKeys: false,
  });
  const at = (offset: number): string => {
    const { line, col } = lineCounter.linePos(offset);
    return `${path}:${line}:${col}`;
  };
  const second = document.errors.find(({ code }) => code === "MULTIPLE_DOCS");
  if (second !== undefined) {
    warn(`${at(second.pos[0])}: as in etcd, the file is ignored from this separator on`, "---");
  }
  const mistake = document.errors.find((error) => error !== second);
  if (mistake !== undefined) {
    const isTooDeep = document.errors.some(({ code }) => code === "RESOURCE_EXHAUSTION");
    const reason = isTooDeep
      ? "the configuration is nested too deeply"
      : (mistake.message.split(/ at line \d+|\n/)[0] as string);
    const line = text.split(/\r\n?|\n/)[lineCounter.linePos(mistake.pos[0]).line - 1];
    const hint = line?.includes("\u00a0") ? "; replace the line's no-break space with a space" : "";
    throw new ConfigError(`${at(mistake.pos[0])}: ${reason}${hint}`);
  }
  const settings: Settings = new Map();
  const { contents } = document;
  if (contents === null || (isScalar(contents) && contents.value === null)) return settings;
  if (!isMap(contents)) {
    throw new ConfigError(`${at(contents.range?.[0] ?? 0)}: expected a mapping of keys to values`);
  }
  new Reader(settings, at, warn).top(contents as Keys);
  return settings;
}

type KeyAndValue = Pair<Node, Node | null>;
type Keys = YAMLMap<Node, Node | null>;

class Reader {
  readonly #settings: Settings;
  readonly #at: (offset: number) => string;
  readonly #warn: (message: string, key: string) => void;

  constructor(
    settings: Settings,
    at: (offset: number) => string,
    warn: (message: string, key: string) => void,
  ) {
    this.#settings = settings;
    this.#at = at;
    this.#warn = warn;
  }

  top(keys: Keys): void {
    for (const [key, pair] of this.#effective(keys)) {
      const nested = Object.hasOwn(NESTED, key) ? NESTED[key] : undefined;
      const flag = FLAG_BY_NAME.get(key);
      if (nested !== undefined) this.#inside(key, nested, pair);
      else if (NOT_IN_FILES.has(key)) {
        this.#warn(`${this.#place(pair)}: as in etcd, this flag has no effect in a file`, key);
      } else if (flag === undefined) this.#unknown(key, pair);
      else this.#set(flag, key, pair);
    }
  }

  #inside(key: string, names: Section, outer: KeyAndValue): void {
    const value = outer.value;
    if (value === null || (isScalar(value) && value.value === null)) return;
    if (!isMap(value)) throw new ConfigError(`${this.#place(outer)}: "${key}" must be a mapping`);
    for (const [inner, pair] of this.#effective(value as Keys)) {
      const name = Object.hasOwn(names, inner) ? names[inner] : undefined;
      if (name === undefined) this.#unknown(`${key}.${inner}`, pair);
      else if (typeof name !== "string") this.#inside(`${key}.${inner}`, name, pair);
      else this.#set(FLAG_BY_NAME.get(name) as Flag, `${key}.${inner}`, pair);
    }
  }

  /**
   * The entries that take effect. If a key is repeated, the last wins, as in etcd, unless its flag
   * is declared with `accumulates`.
   */
  #effective({ items }: Keys): (readonly [key: string, pair: KeyAndValue])[] {
    const last = new Map(items.map((pair) => [keyOf(pair), pair]));
    return items.flatMap((pair) => {
      const key = keyOf(pair);
      if (last.get(key) === pair || FLAG_BY_NAME.get(key)?.accumulates) return [[key, pair]];
      this.#warn(`${this.#place(pair)}: duplicate key; the later value is used`, key);
      return [];
    });
  }

  #unknown(key: string, pair: KeyAndValue): void {
    this.#warn(`${this.#place(pair)}: unknown key in the configuration file, ignored`, key);
  }

  #set(flag: Flag, key: string, pair: KeyAndValue): void {
    // A key without a value leaves the default.
    if (pair.value === null || (isScalar(pair.value) && pair.value.value === null)) return;
    const text = textOf(pair.value, flag);
    if (text === "" && flag.kind !== "string") return;
    if (text === undefined || !isValue(flag, text)) {
      throw new ConfigError(`${this.#place(pair)}: "${key}" must be ${WANTED[flag.kind]}`);
    }
    if (text.includes("\ufffd")) {
      const problem = "is not valid UTF-8; save the file as UTF-8";
      throw new ConfigError(`${this.#place(pair)}: the value of "${key}" ${problem}`);
    }
    if (flag.kind === "duration" || flag.takesNanoseconds) this.#checkUnit(flag, key, pair);
    addSetting(this.#settings, flag, text);
  }

  /**
   * Checks for a duration whose unit was forgotten. A bare number means nanoseconds, so
   * `backup-retention: 86400` would delete the backups. Such a small number is an error for
   * Holdfast's own keys, but only a warning for etcd's keys, since a file that etcd accepts must
   * still work.
   */
  #checkUnit(flag: Flag, key: string, pair: KeyAndValue): void {
    const value = isScalar(pair.value) ? pair.value.value : undefined;
    if (typeof value !== "number" || value <= 0) return;
    const problem = `a duration without a unit counts nanoseconds; write one, as in "${value}s"`;
    if (isOwn(flag)) {
      if (value >= OWN_BARE_NANOSECONDS_MIN) return;
      throw new ConfigError(`${this.#place(pair)}: "${key}" is too short: ${problem}`);
    }
    if (value < ETCD_BARE_NANOSECONDS_MIN) this.#warn(`${this.#place(pair)}: ${problem}`, key);
  }

  #place(pair: KeyAndValue): string {
    return this.#at(pair.key.range?.[0] ?? 0);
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

function keyOf(pair: KeyAndValue): string {
  return isScalar(pair.key) ? (pair.key.source ?? "") : "";
}

/** The node's value as flag text, or undefined if it does not fit the flag's kind. */
function textOf(node: Node, flag: Flag): string | undefined {
  if (isSeq(node)) {
    if (flag.kind !== "list" && flag.kind !== "urls") return undefined;
    const parts = node.items.map((item) => (isScalar(item) ? item.source : undefined));
    return parts.includes(undefined) ? undefined : parts.join(",");
  }
  if (!isScalar(node)) return undefined;
  const { value } = node;
  if (typeof value === "string") return value;
  if (flag.takesNanoseconds && Number.isInteger(value)) return `${Number(value)}ns`;
  // Use the text as written, as etcd does. YAML would turn a retention of 08 or 1e3 into a number,
  // and the name "no" into a boolean.
  if (flag.kind === "string" || flag.kind === "list") return node.source;
  if (typeof value === "boolean") return flag.kind === "bool" ? String(value) : node.source;
  if (typeof value !== "number") return undefined;
  if (flag.kind === "duration") return Number.isInteger(value) ? `${value}ns` : undefined;
  return String(value);
}
