/** The operator's compactions. */
import { setTimeout as sleep } from "node:timers/promises";
import { errorText } from "#base";
import type { Lab, LabMember } from "../lab.ts";

const PERIOD_MS = 2_500;

async function newRevision(lab: Lab, member: LabMember): Promise<number> {
  const json = await lab.ctl(member, "put round x -w json");
  return (JSON.parse(json) as { header: { revision: number } }).header.revision;
}

/** Like kube-apiserver, compacts up to the revision of the previous round. Returns how often. */
export async function keepCompacting(
  lab: Lab,
  member: LabMember,
  stop: AbortSignal,
): Promise<number> {
  let [count, revision] = [0, 0];
  for (;;) {
    await sleep(PERIOD_MS);
    if (stop.aborted || lab.isDisposed) return count;
    try {
      const previous = revision;
      revision = await newRevision(lab, member);
      if (previous === 0) continue;
      lab.note((await lab.ctl(member, `compact ${previous}`)).trim());
      count += 1;
    } catch (error) {
      lab.note(`no compaction: ${errorText(error)}`);
    }
  }
}

/** Afterwards, no watch can resume from an event that it has had so far. */
export async function compactAll(lab: Lab, member: LabMember): Promise<void> {
  await newRevision(lab, member);
  await lab.ctl(member, `compact ${await newRevision(lab, member)}`);
}
