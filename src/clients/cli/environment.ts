/** Flags set through environment variables. */
import { quote } from "#base";
import type { FlagSpec } from "./flag-spec.ts";
import { FlagError, type Flags } from "./flags.ts";

/** A flag's environment variable: prefix ETCDCTL and `dial-timeout` give ETCDCTL_DIAL_TIMEOUT. */
export function variableOf(prefix: string, flagName: string): string {
  return `${prefix}_${flagName.toUpperCase().replaceAll("-", "_")}`;
}

/**
 * Sets each flag in `specs` that has no value yet from its environment variable. An empty variable
 * counts as unset. Throws FlagError for an invalid value.
 */
export function applyEnvironment(
  flags: Flags,
  env: Readonly<Record<string, string | undefined>>,
  prefix: string,
  specs: readonly FlagSpec[] = flags.specs,
): void {
  for (const spec of specs) {
    const variable = variableOf(prefix, spec.name);
    const text = env[variable] ?? "";
    if (text === "" || flags.isGiven(spec.name)) continue;
    try {
      flags.set(spec, text);
    } catch (error) {
      const reason = (error as Error).message;
      throw new FlagError(`invalid value ${quote(text)} for ${variable}: ${reason}`);
    }
  }
}
