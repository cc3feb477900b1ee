/** Copies the user's connection flags into a follow-up command that is printed for them to run. */
import { CONNECTION_FLAGS, type FlagSpec, type Flags } from "#cli";
import type { Context } from "./context.ts";
import { envNameOf } from "./globals.ts";

const SECRET_FLAGS = new Set(["password", "auth-jwt-token"]);

/**
 * Returns the connection flags that the user typed. Passwords and tokens are left out, since output
 * gets logged and pasted. So are settings from environment variables, since giving both the
 * variable and the flag is an error.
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
