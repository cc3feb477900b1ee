/**
 * Recovery on a host whose agent or member is running. `holdfast disaster` shows the plan and asks
 * the operator to confirm it, and the running process carries it out.
 */
import { isStoreDamage, openStoreReadOnly } from "#backend";
import { closing, codeOf } from "#base";
import { entryName, inspectStoredWrites, pathsOf } from "#datadir";
import { hostDisk } from "#host";
import { permitByConsent } from "#lineage";
import type { DisasterPlan, HostFacts } from "#recovery";
import { RECORDS } from "#wire";
import { type AgentReply, askAgent } from "./agent-socket.ts";
import { readRecovered, recover, recoverByConsent } from "./recover.ts";
import { restoredText } from "./report.ts";
import { type SurvivorPaths, readSurvivor } from "./survivor.ts";
import { assessSurvivors, isIntact } from "./verdict.ts";

const QUESTIONS = {
  keep: "Keep this host's data, and discard those writes?",
  recover: "Rebuild the cluster from this host's data?",
  restore: "Replace the data of the whole cluster with the restored state?",
};
export const UNCHANGED = "Nothing was changed. To recover without being asked, add --yes.\n";
const HALF_DONE =
  "Your first answer stays in effect. The hosts with those later writes keep their data, and " +
  "stay\n" +
  "stopped until you run this command again.\n";

export interface Dialog {
  stdout(text: string): void;
  /** Resolves to true if the operator agrees. */
  confirm(question: string): Promise<boolean>;
}

/** Returns whether the cluster was recovered, or undefined if no agent runs on the directory. */
export async function recoverThroughAgent(
  directory: string,
  dialog: Dialog,
): Promise<boolean | undefined> {
  const check = await askAgent(directory, "check");
  if (check === undefined) return undefined;
  if (check.refusal !== undefined) throw new Error(check.refusal);
  if (!(await confirm(directory, check, dialog, UNCHANGED))) return false;
  if (check.offer?.isContested !== true) return true;
  // Check again, now that the other side of the fork has stopped. If it accepted more writes after
  // the prompt, the operator must agree to discard those too.
  const rest = await askAgent(directory, "check");
  if (rest === undefined) {
    throw new Error(
      "the recovery is done, but the agent or member stopped responding before the other side's " +
        "last writes were checked; run this command again if `holdfast health` asks for it",
    );
  }
  if (rest.offer?.kind !== "keep") return true;
  dialog.stdout("\nThe other side accepted more writes before it stopped.\n");
  return confirm(directory, rest, dialog, HALF_DONE);
}

/**
 * Shows the action that the agent proposes, and has the agent carry it out if the operator agrees.
 */
export async function confirm(
  directory: string,
  { text, offer }: AgentReply,
  dialog: Dialog,
  declined: string,
  details: readonly (string | number)[] = [],
): Promise<boolean> {
  if (offer === undefined) throw new Error("the agent or member offers no action; try again");
  dialog.stdout(`${text}\n`);
  if (!(await dialog.confirm(QUESTIONS[offer.kind]))) {
    dialog.stdout(declined);
    return false;
  }
  const result = await askAgent(directory, `recover ${[offer.id, ...details].join(" ")}`);
  if (result === undefined || result.refusal !== undefined) {
    throw new Error(result?.refusal ?? "the agent or member has stopped; start it and try again");
  }
  dialog.stdout(result.text);
  return true;
}

/** Recovers the member, which its agent has stopped and locked. Returns the summary text. */
export async function recoverStopped(
  place: SurvivorPaths,
  plan: DisasterPlan,
  zones: readonly string[],
): Promise<string> {
  const survivor = await readSurvivor(place);
  const { chosen, refusals } = assessSurvivors([survivor], undefined);
  if (chosen === undefined) {
    throw new Error([...survivor.faults, ...refusals].join("; "));
  }
  return (await recoverByConsent(chosen, { ...plan, zones, onStep: () => undefined })).text;
}

/**
 * Replaces the data of the host, whose member is stopped, with the draft of a restore. `before` is
 * the host's last report with its member running. Returns the summary text.
 */
export async function restoreStopped(
  place: SurvivorPaths,
  { draftId, before }: { readonly draftId: string; readonly before: HostFacts },
  plan: DisasterPlan,
  zones: readonly string[],
): Promise<string> {
  const directory = `${place.directory}/${entryName("restoreDraft", draftId)}`;
  const draft = await readSurvivor({ directory, walDirectory: undefined });
  if (!isIntact(draft)) throw new Error(`nothing was changed: ${draft.faults.join("; ")}`);
  const paths = pathsOf(place.directory, place.walDirectory);
  const { logged } = await inspectStoredWrites({ disk: hostDisk, paths }, (store) =>
    openStoreReadOnly(store, "structure"),
  );
  // The question covered the writes that this host has accepted since.
  const permit = permitByConsent(draft.storedWrites.logged, [
    ...plan.shown,
    ...(logged ? [logged] : []),
  ]);
  const onto = { ...place, logged, facts: before, fleet: await readFleetRecord(paths.store) };
  await recover(draft, { ...plan, disk: hostDisk, permit, zones, onto, onStep: () => undefined });
  return restoredText(await readRecovered(place), before.hasData);
}

/** Undefined if there is none, or if the store is missing or corrupt, which a restore repairs. */
async function readFleetRecord(store: string): Promise<string | undefined> {
  try {
    return await closing(openStoreReadOnly(store, "structure"), async (backend) =>
      backend.get("cluster", RECORDS.fleet.key)?.toString(),
    );
  } catch (error) {
    if (codeOf(error) !== "ENOENT" && !isStoreDamage(error)) throw error;
    return undefined;
  }
}
