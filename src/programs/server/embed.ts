import type { Client, ClientOptions } from "#client";
import { type Logger, SILENT_LOGGER } from "#io";
import { isValue, type Settings } from "./config/command-line.ts";
import { ConfigError } from "./config/config-error.ts";
import { FLAG_BY_NAME } from "./config/flag-table.ts";
import { resolveConfig } from "./config/server-config.ts";
import { runMember } from "./startup/running-member.ts";
import type { RunningMember } from "./startup/start-member.ts";

/** The options of an embedded member. Only `dataDirectory` is required. */
export interface StartMemberOptions {
  /** Created if missing. Only one process can use it at a time. */
  readonly dataDirectory: string;
  /** Defaults to a free port on 127.0.0.1. Port 0 selects a free port. */
  readonly listenClientUrls?: readonly string[];
  /** Default: the URLs that are listened on. */
  readonly advertiseClientUrls?: readonly string[];
  readonly name?: string;
  /** Any other option by its flag's name: `{ "quota-backend-bytes": 1e9, "auto-tls": true }`. */
  readonly flags?: Readonly<Record<string, string | number | boolean>>;
  /** Default: nothing is logged. */
  readonly logger?: Logger;
}

/** A member in this process. `await using` closes it at the end of the block. */
export interface EmbeddedMember extends RunningMember {
  /** Returns a new client of this member, which is closed with it. */
  connect(options?: Omit<ClientOptions, "endpoints">): Promise<Client>;
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Starts a member in this process and resolves once it serves clients. If it cannot start, rejects
 * with a ConfigError, HostError or DataDirectoryError whose message is meant for operators. It
 * installs no signal handlers, never exits, and reads no ETCD_* variables or configuration file.
 */
export async function startEmbedded(options: StartMemberOptions): Promise<EmbeddedMember> {
  const settings = settingsOf(options);
  const { config, warnings } = resolveConfig(settings);
  const logger = options.logger ?? SILENT_LOGGER;
  for (const warning of warnings) logger.warn(warning);
  const advertiseClientUrls = options.advertiseClientUrls;
  // A single member needs no peer port, so none is opened unless the flag is given.
  const listenPeerUrls = settings.has("listen-peer-urls") ? config.listenPeerUrls : [];
  const member = await runMember({ ...config, advertiseClientUrls, listenPeerUrls }, logger);
  const failure = await Promise.race([member.serving, member.failed]);
  if (failure === undefined) return withClients(member);
  await member.close();
  throw failure;
}

function withClients(member: RunningMember): EmbeddedMember {
  const closeMember = member.close;
  const clients: Client[] = [];
  let closed: Promise<void> | undefined;
  const close = (): Promise<void> => {
    for (const client of clients.splice(0)) client.close();
    return (closed ??= closeMember());
  };
  const connect: EmbeddedMember["connect"] = async (options) => {
    // Loaded only now, so that a program without a client does not pay for the library.
    const library = await import("#client");
    if (closed !== undefined) throw new Error("cannot connect to a member that has been closed");
    const client = library.connect({ ...options, endpoints: member.clientUrls });
    clients.push(client);
    return client;
  };
  // Add the methods to `member` itself. A copy would freeze the values of its getters, which change
  // when the member restarts.
  return Object.assign(member, { connect, close, [Symbol.asyncDispose]: close });
}

function settingsOf(options: StartMemberOptions): Settings {
  // Ignore the container's memory limit: the embedding program decides how to divide its memory.
  const settings: Settings = new Map([["memory-limit", "off"]]);
  for (const [name, value] of Object.entries(options.flags ?? {})) {
    const flag = FLAG_BY_NAME.get(name);
    if (flag === undefined) throw new ConfigError(`flags: --${name} is not a known flag`);
    const text = String(value);
    if (!isValue(flag, text)) throw new ConfigError(`flags: invalid value "${text}" for --${name}`);
    settings.set(name, text);
  }
  const scheme = settings.get("cluster-secret-file") ? "https" : "http";
  const listen = options.listenClientUrls ?? [`${scheme}://127.0.0.1:0`];
  settings.set("data-dir", options.dataDirectory);
  settings.set("listen-client-urls", listen.join(","));
  settings.set("advertise-client-urls", (options.advertiseClientUrls ?? listen).join(","));
  if (options.name !== undefined) settings.set("name", options.name);
  return settings;
}
