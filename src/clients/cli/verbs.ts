const NAMES = [
  "agent",
  "console",
  "ctl",
  "dev",
  "disaster",
  "guard",
  "health",
  "subnet",
  "utl",
] as const;

/** Subcommands of `holdfast`. One is only recognized as the first argument. */
export type Verb = (typeof NAMES)[number];
export const VERBS: ReadonlySet<string> = new Set(NAMES);
