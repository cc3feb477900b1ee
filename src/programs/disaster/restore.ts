/**
 * `holdfast disaster restore`: takes a whole cluster back to a backup, from one running host.
 *
 * The command first restores the backup into a draft in the data directory, while the cluster keeps
 * running. So a bad backup changes nothing, and the question counts the writes that are really
 * lost. After a yes, the agent or member recovers the draft in place of its own data.
 */
import { randomBytes } from "node:crypto";
import { lstatSync, readdirSync } from "node:fs";
import { constants, devNull } from "node:os";
import { readAuthMode } from "#auth";
import { openStoreReadOnly } from "#backend";
import { closing, humanBytes } from "#base";
import type { CliOutput, Flags } from "#cli";
import { entryAt, entryName, inspectStoredWrites, pathsOf } from "#datadir";
import { buildDraft, hostDisk, removeDraft } from "#host";
import { restoreText } from "#recovery";
import { type AgentReply, askAgent, type RestoreSite } from "./agent-socket.ts";
import { RESERVE_BYTES } from "./recover.ts";
import { confirm, type Dialog, UNCHANGED } from "./with-agent.ts";

type Env = NonNullable<CliOutput["env"]>;

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
const SPACE_CHECK_MS = 20;
const CREDENTIALS_VARIABLE = /^AWS_(ACCESS_KEY_ID|PROFILE|\w+_FILE)$/;

/** Builds the draft with the code of `utl snapshot restore`, which this module cannot import. */
export type RestoreDraft = (
  draft: Pick<RestoreSite, "allowsInstanceMetadata" | "env"> & {
    readonly from: string;
    readonly directory: string;
    readonly name: string;
    readonly peerUrls: readonly string[];
  },
  flags: Flags,
) => Promise<{ revision: number; keys: number; newestRevision: number; notes: string[] }>;

interface Restore {
  readonly flags: Flags;
  readonly env: Env;
  readonly restoreDraft: RestoreDraft;
  readonly stderr: (text: string) => void;
}

/** Returns whether the cluster was restored, or undefined if nothing runs on the directory. */
export async function restoreThroughAgent(
  directory: string,
  dialog: Dialog,
  { flags, env, restoreDraft, stderr }: Restore,
): Promise<boolean | undefined> {
  const first = await askAgent(directory, "restore");
  if (first === undefined) return undefined;
  const { hosts, location, ...access } = siteIn(first);
  const isGiven = flags.isGiven("from");
  const from = isGiven ? flags.text("from") : location;
  if (from === "")
    throw new Error(
      "this host has no --backup-location; give a snapshot file or a backup location with --from",
    );
  const id = randomBytes(8).toString("hex");
  const draftName = entryName("restoreDraft", id);
  const draft = `${directory}/${draftName}`;
  let isConfirmed = false;
  const asking: Dialog = {
    ...dialog,
    confirm: async (question) => (isConfirmed = await dialog.confirm(question)),
  };
  const interrupted = (signal: NodeJS.Signals): void => {
    // After a yes, the agent or member reads the draft, and removes it.
    if (isConfirmed) dialog.stdout('The restore goes on; "holdfast health" shows its result.\n');
    else removeDraft(draft);
    process.exit(128 + constants.signals[signal]);
  };
  // A command that was killed leaves its draft behind.
  for (const name of readdirSync(directory))
    if (entryAt(name)?.kind === "restoreDraft") removeDraft(`${directory}/${name}`);
  for (const signal of SIGNALS) process.once(signal, interrupted);
  try {
    dialog.stdout(`Reading ${from}. Nothing changes until you confirm.\n`);
    const [{ name, peerUrls }] = hosts;
    const source = isGiven
      ? { env, allowsInstanceMetadata: false }
      : { ...access, env: bucketEnv(env, access.env, isOwnServer(directory)) };
    // The draft's size is not known in advance, and the member must go on writing to this disk.
    const checkSpace = async (): Promise<void> => {
      if ((await hostDisk.space(directory)).freeBytes >= RESERVE_BYTES) return;
      removeDraft(draft);
      stderr(
        `Error: nothing was changed, because the restore would fill the disk of ${directory}; ` +
          "it needs space for two copies of the restored store, and " +
          `${humanBytes(RESERVE_BYTES)} more\n`,
      );
      process.exit(1);
    };
    await checkSpace();
    const checking = setInterval(() => void checkSpace(), SPACE_CHECK_MS);
    const { logged, state, newestRevision } = await buildDraft(directory, draftName, async (at) => {
      const restored = await restoreDraft(
        { ...source, from, directory: at, name, peerUrls },
        flags,
      );
      const writes = await inspectStoredWrites({ disk: hostDisk, paths: pathsOf(at) }, (store) =>
        openStoreReadOnly(store, "structure"),
      );
      return { ...restored, ...writes, state: await stateText(at, restored) };
    }).finally(() => clearInterval(checking));
    const check = await askAgent(directory, "restore");
    const site = siteIn(check);
    const loss = restoreText(site.hosts, site.backups, logged);
    const text = `${state}\n${loss}${check?.text}`;
    return await confirm(directory, { ...check, text }, asking, UNCHANGED, [id, newestRevision]);
  } finally {
    for (const signal of SIGNALS) process.off(signal, interrupted);
    removeDraft(draft);
  }
}

/** Describes what the cluster will hold after the restore. */
async function stateText(
  draft: string,
  { keys, revision, notes }: Awaited<ReturnType<RestoreDraft>>,
): Promise<string> {
  const isOpen = await closing(
    openStoreReadOnly(pathsOf(draft).store, "structure"),
    async (store) => readAuthMode(store) === "off",
  );
  return [
    `The restored state has ${keys} ${keys === 1 ? "key" : "keys"}, at revision ${revision}.`,
    ...notes,
    isOpen
      ? "In it, authentication is OFF, so clients need no login."
      : "In it, authentication is on, with the users and passwords of that time.",
  ].join("\n");
}

function siteIn(reply: AgentReply | undefined): RestoreSite {
  if (reply === undefined)
    throw new Error("the agent or member has stopped; start it and try again");
  if (reply.site !== undefined && reply.refusal === undefined) return reply.site;
  // The previous release takes the request for that of a recovery, and sends no site.
  const advice = reply.site ? "" : "; a restore needs an agent or member that runs this release";
  throw new Error(`${reply.refusal ?? "nothing was changed"}${advice}`);
}

/** Whether the process that listens in `directory` runs as the caller's user. */
function isOwnServer(directory: string): boolean {
  return lstatSync(pathsOf(directory).agentSocket).uid === process.getuid?.();
}

/**
 * The variables with which to reach the server's bucket: the caller's if they name credentials, or
 * else the server's. The server may be less trusted than the caller, such as root. So the two sets
 * are never mixed, and the server's endpoints get nothing from the caller's files.
 */
export function bucketEnv(own: Env, server: Env, isSameUser: boolean): Env {
  if (Object.keys(own).some((name) => CREDENTIALS_VARIABLE.test(name) && own[name])) return own;
  // The server may trust its bucket through variables that apply only to its own process.
  const trust = own["AWS_CA_BUNDLE"] ? { AWS_CA_BUNDLE: own["AWS_CA_BUNDLE"] } : {};
  if (isSameUser) return { ...server, ...trust };
  return {
    ...Object.fromEntries(Object.entries(server).filter(([name]) => !name.endsWith("_FILE"))),
    ...trust,
    AWS_CONFIG_FILE: devNull,
    AWS_SHARED_CREDENTIALS_FILE: devNull,
  };
}
