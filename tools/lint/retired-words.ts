/** Private terms that the project no longer uses, as patterns, each with the standard term. */

/** Retired in names, comments and messages. */
export const RETIRED_WORDS: Readonly<Record<string, string>> = {
  "accuse[ds]?": "divergent",
  anew: "again",
  "askers?": "client",
  care: "integrity, repair",
  "the consensus": "Raft",
  "cure[ds]?": "replacement",
  "doors?": "listener, entry point",
  doubts: "unresolved mismatches",
  "duels?": "A/B benchmark",
  floors: "watermarks, layers",
  "found(?:ers?|ing)": "bootstrap",
  "heirs?": "successor",
  holdings: "stored writes",
  "judge[ds]?": "check, checker",
  "mend(?:s|ed)?": "repair",
  moot: "ignored",
  "objections?": "reason, refusal",
  "obstacles?": "reason",
  patience: "timeout",
  "pictures?": "cluster report",
  "pieces?": "chunk, segment",
  "processor time": "CPU time",
  rhythm: "commit interval",
  room: "space, capacity",
  "rot(?:ten)?": "corruption",
  "(?:second|third) API": "v2 API, v3 API",
  "survey(?:s|ed)?": "query, scan",
  "troubles?": "problem",
  "young heap": "young generation",
};

/** Retired in names only: in a sentence they have an ordinary meaning too. */
export const RETIRED_NAMES: Readonly<Record<string, string>> = {
  "(?:store|snapshot|open) images?|image (?:path|name|reader)": "snapshot",
  beginning: "start mode",
  "lives version": "boot epoch",
  "may stand": "campaign",
  measures: "metrics",
  "memory medium": "stable storage",
  "(?:read stamp|stamp entry)": "entry digest",
};

/** Files that may still use these retired words, because a public or stored name contains them. */
export const OLD_NAMES: Readonly<Record<string, readonly string[]>> = {
  "src/cluster/integrity/event-log.ts": ["care"],
  "src/health/exchange/relay.ts": ["pictures?"],
  "src/programs/pki/commands/status.ts": ["obstacles?"],
  "test/process/e2e/cluster-secret.test.ts": ["obstacles?"],
};
