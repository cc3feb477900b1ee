/** Records the cluster's compaction mode, and compares the hosts' flags with it. Pure. */
import { COMPACTION_MODE, type CompactionMode, modeText, requestedMode } from "#member";
import { quorumSize } from "#quorum";
import { diagnose, type Finding } from "#runbook";
import { matches } from "#schema";
import type { HostReport } from "../report.ts";
import { type PlanStep, step } from "./step.ts";
import type { FleetView } from "./view.ts";

type Host = Pick<HostReport, "name" | "compactionRequest"> & {
  readonly member?:
    | {
        readonly compaction?: CompactionMode | undefined;
        readonly distrustsCompaction?: boolean | undefined;
      }
    | undefined;
};

export interface CompactionView {
  readonly record: Pick<FleetView["record"], "size" | "compaction">;
  readonly members: readonly { readonly isLearner: boolean; readonly agent: Host | undefined }[];
  readonly hosts: readonly Host[];
}

/**
 * Records the mode that the flags of most voters ask for. A fleet without a recorded mode, or with
 * a stale one, otherwise records the one that most voters run with.
 */
export function recordCompaction(view: CompactionView): PlanStep | undefined {
  // The planner has not begun the record yet, as while some members have no agent.
  if (view.record.size === 0) return undefined;
  const recorded = recordedIn(view);
  const voters = view.members.filter(({ isLearner }) => !isLearner).map(({ agent }) => agent);
  // A new or recovered cluster has one voter at first, whose flags must not speak for the others.
  const seats = Math.max(voters.length, Math.min(view.record.size, view.hosts.length));
  const instead = voters.map((host) =>
    host?.member?.distrustsCompaction ? host.member.compaction : undefined,
  );
  const standing = ofMost(instead, voters.length) ?? recorded;
  const requests = voters.map((host) => {
    const current = standing ?? host?.member?.compaction;
    return host?.compactionRequest && current && requestedMode(host.compactionRequest, current);
  });
  const running = voters.map((host) => host?.member?.compaction);
  const mode = ofMost(requests, seats) ?? standing ?? ofMost(running, voters.length);
  if (mode === undefined || (recorded && modeText(recorded) === modeText(mode))) return undefined;
  const next = step(`set automatic compaction to ${modeText(mode)}`, undefined, {
    compaction: mode,
  });
  return recorded === undefined ? { ...next, isQuiet: true } : next;
}

export function compactionFindings(view: CompactionView): Finding[] {
  const recorded = recordedIn(view);
  if (recorded === undefined) return [];
  if (recorded.mode === "unknown") return [diagnose("compaction-unknown", { name: "" })];
  const compaction = modeText(recorded);
  const flagOf = ({ compactionRequest: request }: Host): string | undefined => {
    if (request === undefined) return undefined;
    const wanted = requestedMode(request, recorded);
    if (wanted !== undefined && modeText(wanted) === compaction) return undefined;
    const isMode = request.namesMode && wanted?.mode !== recorded.mode;
    return isMode ? "--auto-compaction-mode" : "--auto-compaction-retention";
  };
  return [...Map.groupBy(view.hosts, flagOf)].flatMap(([setting, hosts]) => {
    if (setting === undefined) return [];
    const groups = [hosts.map(({ name }) => name)];
    return diagnose("settings-differ", { name: "", setting, groups, compaction });
  });
}

function recordedIn({ record }: CompactionView): CompactionMode | undefined {
  return matches(COMPACTION_MODE, record.compaction) ? record.compaction : undefined;
}

function ofMost(
  modes: readonly (CompactionMode | undefined)[],
  seats: number,
): CompactionMode | undefined {
  const known = modes.filter((mode) => mode !== undefined);
  const groups = Map.groupBy(known, modeText).values();
  return groups.find(({ length }) => length >= quorumSize(seats))?.[0];
}
