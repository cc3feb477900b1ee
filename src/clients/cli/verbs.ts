const NAMES = [
  "agent",
  "console",
  "ctl",
  "dev",
  "disaster",
  "guard",
  "health",
  "pki",
  "subnet",
  "utl",
] as const;

/** A subcommand of `holdfast`. It is recognized only as the first argument. */
export type Verb = (typeof NAMES)[number];
export const VERBS: ReadonlySet<string> = new Set(NAMES);
