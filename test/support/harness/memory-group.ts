/** A control group with a memory limit, below the test's own. No existing group is changed. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { errorText } from "#base";

export interface MemoryGroup {
  /** Runs its further arguments as a command in the group. */
  readonly prefix: readonly string[];
  /** How many processes the kernel has killed at the limit. */
  kills(): number;
  /** Call it when the group's processes have exited. */
  remove(): void;
}

const V1 = { limit: "memory.limit_in_bytes", events: "memory.oom_control" };
const V2 = { limit: "memory.max", events: "memory.events" };

/** Returns the reason if this user cannot make such a group here. */
export function makeMemoryGroup(limitBytes: number): MemoryGroup | string {
  if (!existsSync("/proc/self/cgroup")) return "this system has no control groups";
  const own = readFileSync("/proc/self/cgroup", "utf8");
  const inV1 = /^\d+:memory:(.*)$/m.exec(own)?.[1];
  const parent = inV1 === undefined ? (/^0::(.*)$/m.exec(own)?.[1] ?? "") : `memory${inV1}`;
  const files = inV1 === undefined ? V2 : V1;
  const path = join("/sys/fs/cgroup", parent, `holdfast-test-${process.pid}`);
  try {
    mkdirSync(path);
  } catch (error) {
    return `cannot make a control group: ${errorText(error)}`;
  }
  const remove = (): void => rmdirSync(path);
  if (!existsSync(join(path, files.limit))) {
    remove();
    return "the memory controller is not enabled for the children of this control group";
  }
  writeFileSync(join(path, files.limit), String(limitBytes));
  return {
    prefix: ["sh", "-c", 'echo $$ > "$0" && exec "$@"', join(path, "cgroup.procs")],
    kills: () =>
      Number(/^oom_kill (\d+)$/m.exec(readFileSync(join(path, files.events), "utf8"))?.[1]),
    remove,
  };
}
