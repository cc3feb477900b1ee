/** Declares, parses and validates the flags of `holdfast guard run`. */
import { parseJson } from "#base";
import { constants, hostname } from "node:os";
import { basename } from "node:path";
import {
  durationFlag,
  type FlagSpec,
  type Flags,
  parseDuration,
  pathFlag,
  singleFlag,
  switchFlag,
  textFlag,
} from "#cli";
import { type GuardCondition, MAX_STALE_MS_MIN } from "#client/guard";
import { type SignalEscalation, escalationMs, type EscalationStep } from "../signal-escalation.ts";
import type { ChangeAction, SupervisorOptions } from "../supervisor.ts";
import { registryPrefixOf, usageError } from "./shared.ts";

const METHODS = ["quorum", "heartbeat"] as const;
const RESTARTS = ["never", "on-fresh", "always"] as const;
const CGROUP_MODES = ["auto", "require", "off"] as const;
const CHANGE_ACTIONS = ["restart", "stop", "signal:HUP", "ignore"];

export const RUN_FLAGS: readonly FlagSpec[] = [
  singleFlag(textFlag("key", "", "the configuration key (required)")),
  switchFlag("prefix", "guard all keys that start with --key"),
  singleFlag(textFlag("equals", "", "run only while the key has this value")),
  {
    name: "require",
    kind: "repeated",
    initial: "",
    help:
      "run only while FIELD==VALUE or FIELD!=VALUE holds in the JSON value; " +
      "with --prefix, KEY[:FIELD]==VALUE; repeatable",
  },
  durationFlag("max-stale", "10s", "stop the command when its configuration is this old"),
  textFlag("method", "quorum", "quorum, or heartbeat (reads the first endpoint locally)", METHODS),
  textFlag("kill", "INT:5s,TERM:10s,KILL", "signals that stop the command, each with its wait"),
  textFlag("restart", "never", "never, on-fresh (after a stop by the guard) or always", RESTARTS),
  textFlag("on-change", "restart", "restart, stop, signal:NAME or ignore", CHANGE_ACTIONS),
  singleFlag(textFlag("lock", "", "run only while holding this lock")),
  durationFlag("start-timeout", "0s", "limit on the wait for the first start, lock included"),
  textFlag("name", "", "name in 'guard list' (default: host/command/pid)"),
  pathFlag("config-file", "", "where to write the configuration (default: a temporary file)"),
  singleFlag(pathFlag("touch", "", "file to touch after each fresh read")),
  textFlag("listen-metrics", "", "[host]:port that serves /metrics"),
  textFlag("cgroup", "auto", "whether to use a cgroup: auto, require or off", CGROUP_MODES),
];

export interface RunOptions extends SupervisorOptions {
  readonly escalation: SignalEscalation;
  readonly cgroup: (typeof CGROUP_MODES)[number];
  readonly metrics: { readonly host: string | undefined; readonly port: number } | undefined;
}

/** Parses and validates the flags of `guard run`. Throws CliError. */
export function runOptionsOf(flags: Flags, program: string, pid: number): RunOptions {
  const key = flags.text("key");
  const isPrefix = flags.on("prefix");
  if (key === "" && !(isPrefix && flags.isGiven("key"))) {
    throw usageError("--key is required: name the key that holds the configuration");
  }
  const registryPrefix = registryPrefixOf(flags);
  if (key.startsWith(registryPrefix)) throw usageError("--key must not be in --registry-prefix");
  const lock = flags.isGiven("lock") ? flags.text("lock") : undefined;
  if (lock === "") throw usageError("--lock needs a name");
  if (lock !== undefined && `${key}/`.startsWith(`${lock}/`) && (isPrefix || key !== lock)) {
    throw usageError("--key must not be below --lock: all keys there count as lock holders");
  }
  const maxStaleMs = flags.durationMs("max-stale");
  if (maxStaleMs < MAX_STALE_MS_MIN) {
    throw usageError(`--max-stale must be at least ${MAX_STALE_MS_MIN}ms`);
  }
  const startTimeoutMs = flags.durationMs("start-timeout");
  if (startTimeoutMs < 0) throw usageError("--start-timeout must not be negative");
  const conditions = flags.repeated("require").map((text) => parseCondition(text, key, isPrefix));
  if (flags.isGiven("equals")) {
    if (isPrefix)
      throw usageError("--equals is for one key; with --prefix use --require KEY==VALUE");
    conditions.unshift({ equals: flags.text("equals") });
  }
  const escalation = parseEscalation(flags.text("kill"));
  return {
    key,
    isPrefix,
    conditions,
    method: choice(flags, "method", METHODS),
    maxStaleMs,
    stopMs: escalationMs(escalation),
    escalation,
    name: flags.text("name") || `${hostname()}/${basename(program)}/${pid}`,
    registryPrefix,
    lock,
    restart: choice(flags, "restart", RESTARTS),
    onChange: parseChangeAction(flags.text("on-change")),
    startTimeoutMs: startTimeoutMs === 0 ? undefined : startTimeoutMs,
    cgroup: choice(flags, "cgroup", CGROUP_MODES),
    metrics: parseAddress(flags.text("listen-metrics")),
  };
}

function choice<T extends string>(flags: Flags, name: string, values: readonly T[]): T {
  const text = flags.text(name);
  const found = values.find((value) => value === text);
  if (found !== undefined) return found;
  throw usageError(`--${name} must be one of ${values.join(", ")}, not ${JSON.stringify(text)}`);
}

function parseSignal(flag: string, text: string): NodeJS.Signals {
  const name = `SIG${text.trim().toUpperCase().replace(/^SIG/, "")}`;
  if (Object.hasOwn(constants.signals, name)) return name as NodeJS.Signals;
  throw usageError(`--${flag}: ${JSON.stringify(text)} is not a signal name such as TERM`);
}

/**
 * Parses a signal escalation such as "INT:5s,TERM:10s,KILL". If it does not end in KILL, KILL is
 * added, so that the command is certain to stop.
 */
function parseEscalation(text: string): SignalEscalation {
  const steps: EscalationStep[] = [];
  const parts = text.split(",");
  let atMs = 0;
  for (const [index, part] of parts.entries()) {
    const [name = "", ...rest] = part.split(":");
    const signal = parseSignal("kill", name);
    if (signal === "SIGKILL") {
      if (index === parts.length - 1 && rest.length === 0) break;
      throw usageError("--kill: KILL must come last, and takes no wait");
    }
    steps.push({ signal, atMs });
    atMs += parseWait(name.trim(), rest.join(":").trim());
  }
  return [...steps, { signal: "SIGKILL", atMs }];
}

function parseWait(signal: string, text: string): number {
  const expected = `--kill: ${signal} needs a positive wait, as in ${signal}:5s`;
  let waitMs: number;
  try {
    waitMs = parseDuration(text);
  } catch (error) {
    throw usageError(text === "" ? expected : `${expected} (${(error as Error).message})`);
  }
  if (waitMs <= 0) throw usageError(expected);
  return waitMs;
}

function parseChangeAction(text: string): ChangeAction {
  if (text === "stop" || text === "restart" || text === "ignore") return text;
  if (text.startsWith("signal:")) return { signal: parseSignal("on-change", text.slice(7)) };
  const expected = "restart, stop, signal:NAME or ignore";
  throw usageError(`--on-change must be ${expected}, not ${JSON.stringify(text)}`);
}

function parseCondition(text: string, key: string, isPrefix: boolean): GuardCondition {
  const [, left, operator, value = ""] = /^(.*?)\s*(==|!=)\s*(.*)$/s.exec(text.trim()) ?? [];
  if (left === undefined) {
    const form = isPrefix ? "KEY[:FIELD]==VALUE" : "FIELD==VALUE";
    throw usageError(`--require ${JSON.stringify(text)}: expected ${form}, or != in place of ==`);
  }
  // Taken as text, each of these would differ from every value, so != would always hold.
  const isUnclear = /^[\p{Quotation_Mark}=]|&&|\|\||[!=]=[^=]/u.test(value);
  if (isUnclear && parseJson(value) === undefined) {
    throw usageError(
      `--require ${JSON.stringify(text)}: expected one == or !=, and a value that is plain or ` +
        `in straight double quotes; if the text is meant, write ${JSON.stringify(value)}`,
    );
  }
  const comparison = operator === "==" ? { equals: value } : { notEquals: value };
  if (!isPrefix) return { field: left.replace(/^\./, ""), ...comparison };
  const colon = left.includes(":") ? left.lastIndexOf(":") : left.length;
  const field = left.slice(colon + 1).replace(/^\./, "");
  return { key: `${key}${left.slice(0, colon)}`, field, ...comparison };
}

function parseAddress(text: string): RunOptions["metrics"] {
  if (text === "") return undefined;
  const [, bracketed, plain, port] = /^(?:\[(.+)\]|([^:]*)):(\d{1,5})$/.exec(text) ?? [];
  if (port === undefined || Number(port) > 65_535) {
    throw usageError(`--listen-metrics must be [host]:port, not ${JSON.stringify(text)}`);
  }
  return { host: bracketed ?? (plain || undefined), port: Number(port) };
}
