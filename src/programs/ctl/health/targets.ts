/**
 * Adds the user's connection flags to the `holdfast ctl` commands that a health finding or fleet
 * status suggests. The server that wrote the suggestion cannot know these flags. Without them, a
 * pasted command would go to localhost, which may belong to a different cluster.
 */
import { type Flags, withConnection } from "#cli";
import { envNameOf } from "../globals.ts";

const SWITCHES = ["insecure-discovery", "insecure-skip-tls-verify", "insecure-transport"];

/** The connection flags to copy. Flags that may hold a password or token are left out. */
const CARRIED = [
  "endpoints",
  "discovery-srv",
  "discovery-srv-name",
  "cluster-secret-file",
  "cacert",
  "cert",
  "key",
  ...SWITCHES,
];

interface Caller {
  readonly flags: Flags;
  readonly io: { readonly env: Readonly<Record<string, string | undefined>> };
}

/**
 * Adds the connection flags that the user typed to the commands in `advice`. Settings from
 * environment variables are not added, since the user's next command inherits them.
 */
export function withTargets<T>(advice: T, { flags, io }: Caller): T {
  const typed = CARRIED.filter((name) => flags.isGiven(name) && !io.env[envNameOf(name)]);
  const endpoints = flags.isGiven("endpoints") ? flags.list("endpoints") : [];
  const valueOf = (name: string): string => {
    if (SWITCHES.includes(name)) return String(flags.on(name));
    return name === "endpoints" ? endpoints.join() : flags.text(name);
  };
  return withConnection(
    advice,
    endpoints,
    Object.fromEntries(typed.map((name) => [name, valueOf(name)])),
  );
}
