/** Signals the guarded command: all descendants of this process, which adopts their orphans. */
import { descendantsOf, signalEach } from "#host/supervision";
import { killCgroup } from "./cgroup.ts";

export interface ProcessTree {
  readonly cgroup: string | undefined;
  /** A descendant that is not part of the command. */
  readonly exceptPid?: number | undefined;
  /** Children that are not part of the command, and neither are their descendants. */
  readonly unrelated?: ReadonlySet<number>;
}

export function signalTree(
  { cgroup, exceptPid, unrelated }: ProcessTree,
  signal: NodeJS.Signals,
): void {
  if (signal === "SIGKILL" && cgroup !== undefined) killCgroup(cgroup);
  const pids = descendantsOf(process.pid, unrelated).filter((pid) => pid !== exceptPid);
  signalEach(pids, signal);
}
