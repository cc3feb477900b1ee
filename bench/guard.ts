/**
 * What guards cost: an idle `holdfast guard run`, and many `client.guard` on three members.
 * Usage: npm run build && node bench/guard.ts [guards = 1000] [seconds = 30]
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type Guard } from "#client";
import { parentOf, printed } from "../test/process/guard/support.ts";
import { ProcessCluster } from "../test/support/harness/cluster.ts";
import { Background, ROOT, run } from "../test/support/harness/process.ts";

const [count = 1_000, seconds = 30] = process.argv.slice(2).map(Number);
const HOLDFAST = join(ROOT, "bin", "holdfast");
const WARM_UP_MS = 10_000;

/** The CPU time of all threads of a process, with a resolution of 10 ms. */
function cpuMs(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) * 10;
}

async function report(groups: Readonly<Record<string, readonly number[]>>): Promise<void> {
  await sleep(WARM_UP_MS);
  const before = new Map(
    Object.values(groups)
      .flat()
      .map((pid) => [pid, cpuMs(pid)]),
  );
  await sleep(seconds * 1000);
  for (const [name, pids] of Object.entries(groups)) {
    const sum = (of: (pid: number) => number): number =>
      pids.reduce((all, pid) => all + of(pid), 0);
    const memory = ["Rss", "Anonymous"].map((field) => {
      const kilobytes = sum((pid) => {
        const text = readFileSync(`/proc/${pid}/smaps_rollup`, "latin1");
        return Number(new RegExp(`^${field}: +(\\d+)`, "m").exec(text)?.[1]);
      });
      return `${field} ${Math.round(kilobytes / 1024)} MiB`;
    });
    const percent = sum((pid) => cpuMs(pid) - (before.get(pid) as number)) / seconds / 10;
    console.log(`${name}: ${percent.toFixed(2)} % of a core, ${memory.join(", ")}`);
  }
}

process.env.HOLDFAST_UNDER_TEST ??= join(ROOT, "dist", "program", "main.js");
const cluster = await ProcessCluster.start("holdfast", { members: 3 });
const members = cluster.members.map(({ server }) => server.pid);
const endpoints = ["--endpoints", cluster.addresses.join(",")];
const clients = Array.from({ length: count }, () => connect({ endpoints: cluster.addresses }));
await clients[0]?.kv.put("/primary", "dc1");

const command = ["--key", "/primary", "--", "sh", "-c", "echo $$; exec sleep 600"];
const idle = new Background(HOLDFAST, ["guard", "run", ...endpoints, ...command]);
const watchdog = parentOf(Number((await printed(idle, /^\d+$/))[0]));
await report({ guard: [parentOf(watchdog)], watchdog: [watchdog], "three idle members": members });
await idle.end("SIGTERM");

const guards: Guard[] = [];
for (const client of clients) guards.push(await client.guard({ key: "/primary" }));
await report({ [`${count} guards, a client each`]: [process.pid], "three members": members });
console.log(`aborted: ${guards.filter(({ signal }) => signal.aborted).length}`);
for (const guard of guards) guard.signal.addEventListener("abort", () => void guard.close());
const beganAtMs = performance.now();
const switched = await run(HOLDFAST, ["guard", "switch", ...endpoints, "/primary", "dc2"]);
assert.equal(switched.code, 0, switched.stderr);
assert.ok(guards.every(({ signal }) => signal.aborted));
console.log(`switch: ${Math.round(performance.now() - beganAtMs)} ms`);
for (const client of clients) client.close();
await cluster.dispose();
