/**
 * Turns the verdict on a host's data into the next step of its supervisor. The verdict is the same
 * with and without an agent. Without one, nothing runs on the host while its member is stopped, so
 * the member is only ever fenced or restarted. Pure.
 */
import { assert } from "#base";
import type { Hosts } from "./facts.ts";
import { hasAgent, isAt, isSameCluster } from "./hosts.ts";
import { isUnlisted, seatOf } from "./seats.ts";
import { type DataVerdict, verdictOn } from "./verdict.ts";

/** "none" means that the host must not use its data, but has nothing to do yet. */
export type DataStep = DataVerdict | { readonly kind: "none" };

const NONE: DataStep = { kind: "none" };

/**
 * `repairUrls` is set while the member is being replaced. It then stops when a peer at one of those
 * URLs tells it of its removal.
 */
export function dataStep(hosts: Hosts, repairUrls?: readonly string[]): DataStep {
  const [self, ...others] = hosts;
  const verdict = verdictOn(hosts);
  if (verdict.kind === "stop-removed" && repairUrls !== undefined) {
    const hasPeer = others.some((other) => other.member !== undefined && isAt(other, repairUrls));
    return hasAgent(self) && !hasPeer ? verdict : NONE;
  }
  if (hasAgent(self)) return verdict;
  switch (verdict.kind) {
    // The member itself detects that it was cloned, and normally also that it was removed.
    case "suspend":
      return NONE;
    case "stop-removed":
      return isUnlisted(hosts) ? verdict : NONE;
    case "leave":
      return verdict.successor && seatOf(self, verdict.successor) ? verdict : NONE;
    default:
      return verdict;
  }
}

/** Asserts the invariants of a step that is about to be carried out. */
export function assertAllowed(step: DataStep, [self, ...others]: Hosts): void {
  if (step.kind === "leave") {
    assert(
      step.reason !== "disaster" || self.replacedBy !== undefined,
      "a host stops serving before it leaves for another timeline",
    );
  }
  if (step.kind === "set-replaced" && step.by !== undefined) {
    const successors = others.filter(({ cluster }) => isSameCluster(cluster, step.by));
    assert(
      successors.some(({ member, replacedBy }) => member && replacedBy === undefined),
      "a host gives way only to a side that runs",
    );
  }
}
