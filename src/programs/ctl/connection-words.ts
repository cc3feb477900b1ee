/** The connection flags of this command, for a command that it prints for the user to run. */
import { CONNECTION_FLAGS, type FlagSpec, type Flags } from "#cli";
import type { Context } from "./context.ts";
import { envNameOf } from "./globals.ts";

const SECRET_FLAGS = new Set(["password", "auth-jwt-token"]);

/**
 * Leaves out passwords and tokens, since output is logged and pasted. It also leaves out what the
 * environment has set, since giving both the variable and the flag is an error.
 */
export function connectionWords({ flags, io }: Pick<Context, "flags" | "io">): string[] {
  return CONNECTION_FLAGS.filter(
    ({ name }) => flags.isGiven(name) && !io.env[envNameOf(name)] && !SECRET_FLAGS.has(name),
  ).map((spec) => `--${spec.name}=${valueOf(spec, flags)}`);
}

function valueOf(spec: FlagSpec, flags: Flags): string {
  if (spec.kind === "list") return flags.list(spec.name).join(",");
  const hasPassword = spec.name === "user" && flags.text("password") === "";
  return hasPassword ? flags.text("user").replace(/:.*/s, "") : flags.shown(spec);
}
