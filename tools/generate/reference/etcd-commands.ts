/**
 * The commands that etcdctl and etcdutl have too, each with what a user of those must know about
 * Holdfast's. The reference shows them in tables, and every other command in full.
 */

/** By command, in Markdown. An empty text means that there is no difference. */
export type Differences = Readonly<Record<string, string>>;

function same(group: string, names: string): Differences {
  return Object.fromEntries(names.split(" ").map((name) => [`${group} ${name}`.trim(), ""]));
}

const TIMES_OUT = "Fails after `--command-timeout`, instead of waiting forever for a server.";
const NO_TIMEOUT = "Has no timeout unless you set `--command-timeout`.";
const PASSWORD =
  "With `--interactive=false`, reads the first line of stdin instead of the first word. " +
  "Refuses an empty password.";
const ALSO_AS_CTL = "Works with every `--compat`.";
const SHARED = { ...same("completion", "bash zsh fish powershell"), version: "" };

export const ETCDCTL: Differences = {
  ...SHARED,
  ...same("", "put watch elect make-mirror options"),
  ...same("lease", "grant revoke"),
  ...same("member", "list add remove update promote"),
  ...same("endpoint", "health status"),
  ...same("alarm", "list disarm"),
  ...same("downgrade", "validate enable cancel"),
  ...same("auth", "disable enable status"),
  ...same("role", "add delete get grant-permission list revoke-permission"),
  ...same("user", "delete get grant-role list revoke-role"),
  get: "Adds [`-w pretty`](#output-formats).",
  del: "`del a b` pauses for its warning only on a terminal.",
  txn: `${TIMES_OUT} An unknown operator exits with 3.`,
  compaction: "With `--physical`, waits for up to an hour unless you set `--command-timeout`.",
  "lease keep-alive": "Exits with 2 instead of 0 if no member responds within the TTL.",
  "lease list": TIMES_OUT,
  "lease timetolive": TIMES_OUT,
  lock:
    "[Stops the command](#running-a-command-under-a-lock) if the lock is lost. " +
    "Revokes its lease on release.",
  "endpoint hashkv":
    "Unless you set `--command-timeout`, the timeout grows by 1 s for each 10 MB of the store.",
  defrag: `${NO_TIMEOUT} \`--data-dir\` works with every \`--compat\`.`,
  "snapshot save": NO_TIMEOUT,
  "snapshot restore": `The same as [\`utl snapshot restore\`](#holdfast-utl-snapshot-restore). ${ALSO_AS_CTL}`,
  "snapshot status": ALSO_AS_CTL,
  "move-leader": "[Leader priorities](#holdfast-ctl-member-priority) do not undo the move.",
  "check perf": "Adds `--duration`, which is one minute by default.",
  "check datascale": "",
  "user add": PASSWORD,
  "user passwd": PASSWORD,
};

export const ETCDUTL: Differences = {
  ...SHARED,
  ...same("bbolt", "check info buckets stats keys get pages page"),
  "snapshot status": "",
  hashkv: "Also takes the data directory of a stopped member.",
  migrate: "Only checks the version, because there is nothing to rewrite.",
};

export const ETCDCTL_V2: Differences = {
  ...same("", "get ls set mk update mkdir setdir updatedir rm rmdir watch exec-watch"),
  ...same("member", "list add remove update"),
  "cluster-health": "Does not hang on a frozen member.",
  backup:
    "Copies the v3 keys too, as of the store's last commit, which is up to 5 s old. Fails on an " +
    "etcd data directory, or if the store cannot be copied between two commits.",
};
