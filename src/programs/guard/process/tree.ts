/**
 * Finds and signals this process's descendants through /proc. If this process is a subreaper,
 * orphans are reparented to it, so they are found too.
 */
import { readdirSync, readFileSync } from "node:fs";
import { unlessCode } from "#base";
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
  for (const pid of descendantsOf(process.pid, unrelated)) {
    if (pid === exceptPid) continue;
    send(pid, signal);
    // Also send SIGCONT, because a suspended process handles no signal until it is resumed.
    if (signal !== "SIGKILL" && signal !== "SIGSTOP") send(pid, "SIGCONT");
  }
}

/**
 * Signals a process or, if `pid` is negative, a process group. Does nothing if the target is gone
 * or belongs to another user.
 */
export function send(pid: number, signal: NodeJS.Signals | number): void {
  unlessCode(["ESRCH", "EPERM"], () => process.kill(pid, signal));
}

/**
 * Lists the descendants of `root`, parents first. Signalling them in this order keeps a parent from
 * respawning a killed child.
 */
function descendantsOf(root: number, unrelated?: ReadonlySet<number>): number[] {
  const pids = allPids().filter((pid) => !unrelated?.has(pid));
  const children = Map.groupBy(pids, (pid) => statOf(pid)?.parent);
  const found = new Set([root]);
  for (const pid of found) for (const child of children.get(pid) ?? []) found.add(child);
  return [...found].slice(1);
}

/** This process's children, including those that have exited and are not reaped yet. */
export function ownChildren(): number[] {
  return allPids().filter((pid) => statOf(pid)?.parent === process.pid);
}

export function membersOfGroup(group: number): number[] {
  return allPids().filter((pid) => statOf(pid)?.group === group);
}

export function isStopped(pid: number): boolean {
  return statOf(pid)?.state === "T";
}

function allPids(): number[] {
  return readdirSync("/proc").map(Number).filter(Number.isInteger);
}

function statOf(pid: number): { state: string; parent: number; group: number } | undefined {
  return unlessCode(["ENOENT", "ESRCH", "EACCES", "EPERM"], () => {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    // The name in parentheses may contain anything; the other fields follow it.
    const [, state = "", parent, group] = stat.slice(stat.lastIndexOf(")")).split(" ");
    return { state, parent: Number(parent), group: Number(group) };
  });
}
