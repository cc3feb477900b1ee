/** Turns the options of an embedded member into the server's configuration. */
import { resolve } from "node:path";
import { isTlsUrl } from "#base";
import {
  listOf,
  optionsReader,
  type Reader,
  reader,
  readMs,
  readSignal,
  readText,
} from "#client/arguments";
import type { Logger } from "#io";
import { isValue, type Settings } from "./config/command-line.ts";
import { ConfigError } from "./config/config-error.ts";
import { type Flag, FLAG_BY_NAME } from "./config/flag-table.ts";
import { readBool, readList } from "./config/flag-value.ts";
import { type Resolved, resolveConfig } from "./config/server-config.ts";

/** The options of an embedded member. Only `dataDirectory` is required. */
export interface StartMemberOptions {
  /** Created if missing. Only one process can use it at a time. */
  readonly dataDirectory: string;
  /** Port 0 = a free port. Default: one on 127.0.0.1, with TLS if there is a certificate. */
  readonly listenClientUrls?: readonly string[] | undefined;
  /** Default: the URLs that are listened on. */
  readonly advertiseClientUrls?: readonly string[] | undefined;
  readonly name?: string | undefined;
  /** Any other option by its flag's name: `{ "quota-backend-bytes": 1e9, "auto-tls": true }`. */
  readonly flags?: Readonly<Record<string, string | number | boolean | undefined>> | undefined;
  /** Default: nothing is logged. */
  readonly logger?: Logger | undefined;
  /** Ends the wait for the member to serve. It has no effect after that. */
  readonly signal?: AbortSignal | undefined;
  /** Limits the wait for the member to serve, which needs a quorum. Default: no limit. */
  readonly timeoutMs?: number | undefined;
}

const LOGGER_METHODS = ["debug", "info", "warn", "error", "isEnabled", "child"] as const;

export const readStartOptions: Reader<StartMemberOptions> = optionsReader<StartMemberOptions>({
  dataDirectory: readText,
  listenClientUrls: listOf(readText),
  advertiseClientUrls: listOf(readText),
  name: readText,
  flags: reader("a plain object", (given: object) => {
    return typeof given === "object" && !(Symbol.iterator in given);
  }),
  logger: reader(`an object with the methods ${LOGGER_METHODS.join(", ")}`, (given: Logger) =>
    LOGGER_METHODS.every((name) => typeof given[name] === "function"),
  ),
  signal: readSignal,
  timeoutMs: readMs,
});

const OPTION_FLAGS = {
  dataDirectory: "data-dir",
  listenClientUrls: "listen-client-urls",
  advertiseClientUrls: "advertise-client-urls",
  name: "name",
} as const;

/** Throws ConfigError, also for a flag that would have no effect. */
export function embeddedConfigOf(options: StartMemberOptions): Resolved {
  if (!options.dataDirectory) throw new TypeError("startMember needs a dataDirectory");
  const given = settingsOf(options);
  const isOn = (name: string): boolean =>
    readBool(given.get(name) ?? "") ?? Boolean(given.get(name));
  const isTls = ["cluster-secret-file", "cert-file", "auto-tls"].some(isOn);
  const listen = given.get("listen-client-urls") ?? `${isTls ? "https" : "http"}://127.0.0.1:0`;
  const settings: Settings = new Map([
    // Ignore the container's memory limit: the embedding program decides how to divide its memory.
    ["memory-limit", "off"],
    ["listen-client-urls", listen],
    ["advertise-client-urls", listen],
    ...given,
  ]);
  // Check the paths as they were written, which is how the errors should show them.
  const { warnings } = resolveConfig(settings);
  const { config } = resolveConfig(new Map([...settings].map(withAbsolutePaths)));
  const hasPeerPort = given.has("listen-peer-urls");
  const hasTlsPort = [
    ...config.listenClientUrls,
    ...config.listenClientHttpUrls,
    ...config.listenMetricsUrls,
  ].some(isTlsUrl);
  for (const name of [...given.keys()].filter(isOn)) {
    if (!hasPeerPort && name.startsWith("peer-")) refuse(name, "set listen-peer-urls too");
    if (!hasTlsPort && CLIENT_TLS_FLAG.test(name)) refuse(name, "no client URL is https or unixs");
  }
  if (!hasPeerPort && config.initialCluster.length > 1) {
    throw new ConfigError("flags: a member with peers needs --listen-peer-urls");
  }
  return {
    warnings,
    config: {
      ...config,
      advertiseClientUrls: given.has("advertise-client-urls")
        ? config.advertiseClientUrls
        : undefined,
      // A single member needs no peer port.
      listenPeerUrls: hasPeerPort ? config.listenPeerUrls : [],
    },
  };
}

const CLIENT_TLS_FLAG = /^((cert|key|trusted-ca)-file|auto-tls|client-(cert|crl|key)-.*)$/;

function refuse(name: string, reason: string): never {
  throw new ConfigError(`flags: --${name} would have no effect: ${reason}`);
}

function settingsOf(options: StartMemberOptions): Settings {
  const settings: Settings = new Map();
  for (const [name, value] of Object.entries(options.flags ?? {})) {
    if (value === undefined) continue;
    if (name.startsWith("-"))
      throw new ConfigError(`flags: write "${name}" without leading dashes`);
    const named = FLAG_BY_NAME.get(name);
    if (named === undefined) throw new ConfigError(`flags: --${name} is not a known flag`);
    const flag = FLAG_BY_NAME.get(named.replacedBy ?? name) as Flag;
    const text = String(value);
    const isScalar = ["string", "number", "boolean"].includes(typeof value);
    if (!isScalar || !isValue(flag, text)) {
      throw new ConfigError(`flags: invalid value "${text}" for --${name}`);
    }
    const reason = settings.has(flag.name) ? "it is given under two names" : whyUnused(flag);
    if (reason !== undefined) refuse(name, reason);
    settings.set(flag.name, text);
  }
  for (const [option, name] of Object.entries(OPTION_FLAGS)) {
    const value = options[option as keyof typeof OPTION_FLAGS];
    if (value === undefined) continue;
    if (settings.has(name)) refuse(name, `the option ${option} is given too`);
    settings.set(name, String(value));
  }
  return settings;
}

function whyUnused({ name, section, ignored }: Flag): string | undefined {
  if (section === "Logging") return "an embedded member logs to its logger option";
  if (section === "Agent") return "an embedded member has no agent";
  if (name === "config-file" || name === "version") return "it belongs to the holdfast command";
  return ignored;
}

/** Values of path flags that name no file. */
const NOT_A_FILE = /^$|^(-|stdout|stderr)$|^s3:\/\//;

/** Resolves a flag's relative paths now, since the program may change its working directory. */
function withAbsolutePaths([name, text]: [string, string]): [string, string] {
  const { path, kind } = FLAG_BY_NAME.get(name) as Flag;
  if (path !== undefined) {
    const isFile = path === "output" ? !NOT_A_FILE.test(text) : text !== "";
    return [name, isFile ? resolve(text) : text];
  }
  const absolute = (_: string, start: string, file: string): string => start + resolve(file);
  if (name === "auth-token") return [name, text.replace(/(,(?:priv|pub)-key=)([^,]+)/g, absolute)];
  if (kind !== "urls" || !name.startsWith("listen-")) return [name, text];
  return [
    name,
    readList(text)
      .map((url) => url.replace(/^(unixs?:\/\/)(.+)/, absolute))
      .join(","),
  ];
}
