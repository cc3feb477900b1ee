/**
 * Recovery on a host whose agent or member is running. `holdfast disaster` shows the plan and asks
 * the operator to confirm it, and the running process carries it out.
 */
import type { DisasterPlan } from "#recovery";
import { type AgentReply, askAgent } from "./agent-socket.ts";
import { recoverByConsent } from "./recover.ts";
import { type SurvivorPaths, readSurvivor } from "./survivor.ts";
import { assessSurvivors } from "./verdict.ts";

const UNCHANGED = "Nothing was changed. To recover without being asked, add --yes.\n";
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
async function confirm(
  directory: string,
  { text, offer }: AgentReply,
  dialog: Dialog,
  declined: string,
): Promise<boolean> {
  if (offer === undefined) throw new Error("the agent or member offers no action; try again");
  const isKept = offer.kind === "keep";
  dialog.stdout(`${text}\n`);
  const question = isKept
    ? "Keep this host's data, and discard those writes?"
    : "Rebuild the cluster from this host's data?";
  if (!(await dialog.confirm(question))) {
    dialog.stdout(declined);
    return false;
  }
  const result = await askAgent(directory, `recover ${offer.id}`);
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
