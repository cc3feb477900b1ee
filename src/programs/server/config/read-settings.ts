/** Collects the server's options from its command line, environment and configuration file. */
import { readFile } from "node:fs/promises";
import { userText } from "#base/user-text";
import { FlagError } from "#cli";
import { failureOf, reportingHang } from "#host";
import { print, STDERR } from "#host/print";
import { readCommandLine, readEnvironment, type Settings } from "./command-line.ts";
import { TransientConfigError } from "./config-error.ts";
import { applyFileRules } from "./file-rules.ts";
import { AGENT_FLAGS } from "./flags/agent.ts";

export interface ReadSettings {
  readonly settings: Settings;
  readonly warnings: readonly string[];
  /** The configuration file, if one is used. */
  readonly file?: { readonly path: string; readonly isEmpty: boolean };
}

/** Reads the options from all sources. Throws FlagError or ConfigError. */
export async function readSettings(
  parts: readonly string[],
  isAgent: boolean,
): Promise<ReadSettings> {
  const line = readCommandLine(parts);
  const warnings = [...line.warnings];
  const warn = (message: string, key: string): void => void warnings.push(`${message}: ${key}`);
  const agentFlag = Object.keys(AGENT_FLAGS).find((name) => line.settings.has(name));
  if (!isAgent && agentFlag !== undefined) {
    throw new FlagError(`--${agentFlag} is a flag of "holdfast agent"`);
  }
  const read = await allSettings(line.settings, warn);
  const { settings } = read;
  for (const name of isAgent ? [] : Object.keys(AGENT_FLAGS)) {
    if (settings.delete(name)) warn('option ignored because only "holdfast agent" takes it', name);
  }
  return { ...read, warnings };
}

/** Reads the configuration file if there is one. Otherwise merges flags and environment. */
async function allSettings(
  settings: Settings,
  warn: (message: string, key: string) => void,
): Promise<Omit<ReadSettings, "warnings">> {
  const path = settings.get("config-file") ?? process.env["ETCD_CONFIG_FILE"] ?? "";
  if (path === "") {
    readEnvironment(process.env, settings, warn);
    return { settings };
  }
  let text: string;
  try {
    // Read asynchronously: the file may be a pipe, and signals must be handled while it is empty.
    const bytes = await reportingHang(readFile(path), () =>
      print(STDERR, `holdfast: waiting for --config-file ${path}; check its mount or its writer\n`),
    );
    text = userText(bytes, "it", { replacesInvalid: true });
  } catch (error) {
    throw new TransientConfigError(`--config-file ${path} cannot be read: ${failureOf(error)}`);
  }
  const { readConfigFile } = await import("./config-file.ts");
  const given = readConfigFile(path, text, warn);
  const file = { path, isEmpty: given.size === 0 };
  const ignored = [...settings.keys()].filter(
    (name) => name !== "config-file" && name !== "compat",
  );
  for (const name of ignored)
    warn("flag ignored because a configuration file is used", `--${name}`);
  const compat = settings.get("compat");
  if (compat !== undefined) given.set("compat", compat);
  applyFileRules(given, warn);
  return { settings: given, file };
}
