/** Signals all descendants of this process. As a subreaper, it keeps those that were orphaned. */
import { readdirSync, readFileSync } from "node:fs";
import { killCgroup } from "./cgroup.ts";

export interface Tree {
  readonly cgroup: string | undefined;
  /** A descendant that is not part of the command. */
  readonly exceptPid?: number | undefined;
}

export function signalTree({ cgroup, exceptPid }: Tree, signal: NodeJS.Signals): void {
  if (signal === "SIGKILL" && cgroup !== undefined) killCgroup(cgroup);
  for (const pid of descendantsOf(process.pid)) {
    if (pid === exceptPid) continue;
    send(pid, signal);
    // A stopped process handles no signal until it is continued.
    if (signal !== "SIGKILL" && signal !== "SIGSTOP") send(pid, "SIGCONT");
  }
}

/** A negative `pid` is a process group. One that is gone, or is another user's, is skipped. */
export function send(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if (!hasCode(error, "ESRCH", "EPERM")) throw error;
  }
}

/** Parents come before their children, so none sees a child die and starts another. */
function descendantsOf(root: number): number[] {
  const pids = readdirSync("/proc").map(Number).filter(Number.isInteger);
  const children = Map.groupBy(pids, parentOf);
  const found = new Set([root]);
  for (const pid of found) for (const child of children.get(pid) ?? []) found.add(child);
  return [...found].slice(1);
}

function parentOf(pid: number): number | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    // The name in parentheses may contain anything; the state and the parent follow it.
    return Number(stat.slice(stat.lastIndexOf(")")).split(" ")[2]);
  } catch (error) {
    if (hasCode(error, "ENOENT", "ESRCH", "EACCES", "EPERM")) return undefined;
    throw error;
  }
}

function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return codes.includes((error as NodeJS.ErrnoException).code ?? "");
}
