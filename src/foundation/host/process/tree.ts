/** Finds and signals trees of processes, through /proc on Linux and through `ps` elsewhere. */
import { readdirSync, readFileSync } from "node:fs";
import { unlessCode } from "#base";
import { IS_LINUX } from "#native";

interface ProcessRow {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** "T" if stopped, "Z" if it has exited and is not reaped yet. */
  readonly state: string;
}

export function signalEach(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) {
    send(pid, signal);
    // Also send SIGCONT, because a suspended process handles no signal until it is resumed.
    if (signal !== "SIGKILL" && signal !== "SIGSTOP") send(pid, "SIGCONT");
  }
}

/**
 * Signals `pids`, which lists parents first, as if at one instant. They are suspended meanwhile, or
 * the end of a pipeline could see its input close, and exit with 0 before its own signal came.
 * Not for the guard, which takes a suspended command for job control.
 */
export function signalTogether(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) send(pid, "SIGSTOP");
  for (const pid of pids) send(pid, signal);
  // Children first, so that no shell finds its child suspended.
  for (const pid of pids.toReversed()) send(pid, "SIGCONT");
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
export function descendantsOf(root: number, unrelated?: ReadonlySet<number>): number[] {
  const rows = allProcesses().filter(({ pid }) => !unrelated?.has(pid));
  return treesIn(rows, [root]).slice(1);
}

/** Those of `roots` and their descendants that have not exited. */
export function liveTreesOf(roots: readonly number[]): number[] {
  const rows = allProcesses();
  const live = new Set(rows.filter(({ state }) => state !== "Z").map(({ pid }) => pid));
  return treesIn(rows, roots).filter((pid) => live.has(pid));
}

function treesIn(rows: readonly ProcessRow[], roots: readonly number[]): number[] {
  const children = Map.groupBy(rows, ({ parent }) => parent);
  const found = new Set(roots);
  for (const pid of found) for (const child of children.get(pid) ?? []) found.add(child.pid);
  return [...found];
}

/** This process's children, including those that have exited and are not reaped yet. */
export function ownChildren(): number[] {
  return allProcesses().flatMap(({ pid, parent }) => (parent === process.pid ? pid : []));
}

export function membersOfGroup(id: number): number[] {
  return allProcesses().flatMap(({ pid, group }) => (group === id ? pid : []));
}

/** Only on Linux. */
export function isStopped(pid: number): boolean {
  return statOf(pid)?.state === "T";
}

function allProcesses(): ProcessRow[] {
  if (IS_LINUX) {
    const pids = readdirSync("/proc").map(Number).filter(Number.isInteger);
    return pids.flatMap((pid) => statOf(pid) ?? []);
  }
  const { execFileSync } = process.getBuiltinModule("node:child_process");
  const columns = ["pid=", "ppid=", "pgid=", "stat="].flatMap((name) => ["-o", name]);
  const table = execFileSync("/bin/ps", ["-A", ...columns], { encoding: "latin1" });
  return Array.from(
    table.matchAll(/(\d+) +(\d+) +(\d+) +(\S)/g),
    ([, pid, parent, group, state = ""]) => ({
      pid: Number(pid),
      parent: Number(parent),
      group: Number(group),
      state,
    }),
  );
}

function statOf(pid: number): ProcessRow | undefined {
  return unlessCode(["ENOENT", "ESRCH", "EACCES", "EPERM"], () => {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    // The name in parentheses may contain anything; the other fields follow it.
    const [, state = "", parent, group] = stat.slice(stat.lastIndexOf(")")).split(" ");
    return { pid, state, parent: Number(parent), group: Number(group) };
  });
}
