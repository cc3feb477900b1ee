import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { giveWay } from "./give-way.ts";

const OTHER = "0";
const IDLE = "5";

/** The scheduler's classes of a process's threads (proc_pid_stat(5), field 41). */
function classes(pid: number | string = "self"): string {
  const tasks = `/proc/${pid}/task`;
  const found = readdirSync(tasks).map((id) => {
    const text = readFileSync(`${tasks}/${id}/stat`, "latin1");
    return text.slice(text.lastIndexOf(")") + 2).split(" ")[38] as string;
  });
  return [...new Set(found)].join(" ");
}

function classAtDisk(): string {
  return spawnSync("ionice", ["-p", String(process.pid)])
    .stdout.toString()
    .trim();
}

async function until(wanted: string, pid?: number): Promise<void> {
  while (classes(pid) !== wanted) await setImmediate();
}

function mayComeBack(): boolean {
  return spawnSync("sh", ["-c", "chrt -i -p 0 $$ && chrt -o -p 0 $$"]).status === 0;
}

const isAllowed = process.platform === "linux" && mayComeBack();
const skip = isAllowed ? false : "this process may not change its scheduling class";
const timeout = 60_000;

/** A process that gives way, and computes until it is brought back. */
const GIVES_WAY = [
  process.execPath,
  "--input-type=module",
  "-e",
  `import { giveWay } from ${JSON.stringify(import.meta.resolve("./give-way.ts"))};
   let isOver = false;
   giveWay().over.then(() => (isOver = true));
   while (!isOver) await new Promise(setImmediate);`,
] as const;

test("a member that joins gives way with all its threads, and comes back", {
  skip,
  timeout,
}, async () => {
  const way = giveWay();
  await until(IDLE);
  // Writes of 4 KiB took up to 2.5 s in the disk's idle class, and logs of other members with them.
  assert.equal(classAtDisk(), "best-effort: prio 7");
  way.end();
  await way.over;
  assert.equal(classes(), OTHER);
  assert.equal(classAtDisk(), "none: prio 0");
  way.end();
});

// Beside programs that computed all the time a new member did not answer for a minute.
test("it comes back when others leave it no processor", { skip, timeout }, async () => {
  const allowed = /^Cpus_allowed_list:\s*(\d+)/m.exec(readFileSync("/proc/self/status", "latin1"));
  const onOneProcessor = ["-c", allowed?.[1] ?? "0"];
  const busy = spawn("taskset", [...onOneProcessor, "sh", "-c", "while :; do :; done"]);
  try {
    const member = spawn("taskset", [...onOneProcessor, ...GIVES_WAY], { stdio: "inherit" });
    const code = new Promise((resolve) => member.on("exit", resolve));
    await until(IDLE, member.pid);
    assert.equal(await code, 0);
  } finally {
    busy.kill("SIGKILL");
  }
});

// The shell went on looking after it for ever, five times a second.
test("it is killed while it gives way → its shell ends too", { skip, timeout }, async (t) => {
  const member = spawn(GIVES_WAY[0], GIVES_WAY.slice(1), { stdio: "inherit" });
  await until(IDLE, member.pid);
  const shell = readFileSync(`/proc/${member.pid}/task/${member.pid}/children`, "latin1").trim();
  const isRunning = (): boolean =>
    spawnSync("grep", ["-qs", "^State:.[^Z]", `/proc/${shell}/status`]).status === 0;
  t.after(() => isRunning() && process.kill(Number(shell)));
  assert.ok(isRunning());
  member.kill("SIGKILL");
  while (isRunning()) await setImmediate();
});

test("one that could not come back stays as it is", { skip, timeout }, () => {
  // Root, too, without the capability.
  const { status, stderr } = spawnSync("setpriv", ["--bounding-set=-sys_nice", ...GIVES_WAY]);
  assert.equal(status, 0, String(stderr));
});
