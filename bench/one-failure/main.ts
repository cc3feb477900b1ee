/** What clients notice while one member fails. Exits with 1 if Holdfast misses a limit. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { flagsOf, misused } from "../../test/support/harness/arguments.ts";
import type { Kind } from "../../test/support/harness/process.ts";
import { type Noticed, startSteadyClient } from "../../test/support/harness/steady-client.ts";
import { CLIENTS, type Load } from "./clients.ts";
import { type Fault, FAULTS } from "./faults.ts";
import { Lab } from "./lab.ts";
import { drawPlot, type Panel } from "./plot.ts";

const OPTIONS = [
  "tls",
  "auth",
  "locks",
  "five",
  "one-endpoint",
  "only-victim",
  "keepalive",
  "flood",
];
const USAGE = `npm run build && node bench/one-failure/main.ts [options]
  --rows a,b       each as FAULT:ROLE[:OPTION...] or FAULT:ROLE:CLIENT (default: the whole matrix)
  --targets a,b    etcd, holdfast (default: both)
  --plot FILE      draws the requests over time as SVG, for one row with Go's client
Faults: ${Object.keys(FAULTS).join(", ")}
Roles: leader, follower
Options: ${OPTIONS.join(", ")}
Clients other than Go's: ${Object.keys(CLIENTS).join(", ")}`;

const MATRIX = `
  none:leader none:leader:flood stop:leader remove:leader remove:follower kill:leader kill:follower
  cut:leader cut:follower link:follower firewall:follower egress:follower loss:follower mtu:follower
  narrow:follower freeze:leader freeze:follower stutter:leader corrupt:follower silent:leader
  cut:leader:tls:auth:locks freeze:follower:tls:auth:locks cut:leader:five freeze:follower:five
  kill:leader:one-endpoint hiccup:follower:only-victim silent:leader:keepalive
  silent:follower:own-client cut:follower:own-client
  cut:follower:kubernetes freeze:leader:kubernetes cut:follower:patroni freeze:leader:patroni`;
const LEAD_IN_MS = 2_000;
const FAILURE_MS = 20_000;
const WATCH_GAP_MS_MAX = 3_000;
/** Holdfast's own client leaves even a silent host. */
const OWN_CLIENT_FAILED_MAX = 25;

interface Row {
  readonly name: string;
  readonly fault: Fault;
  readonly isLeader: boolean;
  readonly options: readonly string[];
}

type Measured = Noticed & Pick<Panel, "failureAtMs">;

function parseRow(name: string): Row {
  const [kind = "", role, ...options] = name.split(":");
  const fault = FAULTS[kind];
  const areKnown = options.join() in CLIENTS || options.every((one) => OPTIONS.includes(one));
  if (fault === undefined || (role !== "leader" && role !== "follower") || !areKnown) {
    return misused(`there is no row ${name}`, USAGE);
  }
  return { name, fault, isLeader: role === "leader", options };
}

async function startLoad(lab: Lab, urls: string[], options: readonly string[]): Promise<Load> {
  const start = CLIENTS[options.join()];
  if (start !== undefined) return await start(lab, urls);
  const own = [`--endpoints=${urls.join()}`, `--locks=${options.includes("locks")}`];
  if (options.includes("keepalive")) own.push("--keepalive-timeout=2s");
  if (options.includes("flood")) own.push("--flood=2000");
  return { stop: await startSteadyClient([...own, ...lab.clientFlags]) };
}

async function measure(kind: Kind, { fault, isLeader, options }: Row): Promise<Measured> {
  await using lab = new Lab(kind);
  await lab.start(options.includes("five") ? 5 : 3, options.includes("tls"));
  if (options.includes("auth")) await lab.enableAuth();
  await fault.prepare?.(lab);
  const chosen = isLeader ? await lab.leader() : lab.otherThan(await lab.leader());
  let urls = lab.members.map(({ clientUrl }) => clientUrl);
  if (options.includes("one-endpoint")) urls = [lab.otherThan(chosen).clientUrl];
  if (options.includes("only-victim")) urls = [chosen.clientUrl];
  const load = await startLoad(lab, urls, options);
  const startMs = performance.now();
  const victim = lab.members.find(({ clientUrl }) => clientUrl === load.usedUrl) ?? chosen;
  const leader = await lab.leader();
  if ((victim === leader) !== isLeader) {
    const id = await lab.idOf(isLeader ? victim : lab.otherThan(victim));
    await lab.ctl(leader, `move-leader ${id}`);
  }
  await sleep(LEAD_IN_MS);
  const failureAtMs = performance.now() - startMs;
  const over = sleep(FAILURE_MS).then(load.stop);
  const [noticed] = await Promise.all([over, fault.cause(victim, lab, over)]);
  return { ...noticed, failureAtMs };
}

const failedOf = ({ failures }: Noticed): number =>
  Object.values(failures).reduce((sum, count) => sum + count, 0);

function isWithinLimits({ fault, options }: Row, noticed: Noticed): boolean {
  const { watchGapMs = 0, lostLocks = 0 } = noticed;
  const failedMax =
    fault.failedMax ?? (options.includes("own-client") ? OWN_CLIENT_FAILED_MAX : undefined);
  if (failedMax === undefined) return true;
  const mayBeLate = fault.delaysWatches ?? options.includes("only-victim");
  const isWatched = watchGapMs <= WATCH_GAP_MS_MAX || mayBeLate;
  return failedOf(noticed) <= failedMax && lostLocks === 0 && isWatched;
}

function describe(noticed: Noticed): string {
  const { requests, slow, watchGapMs, lostLocks, lockErrors = [], failures } = noticed;
  const gap = watchGapMs === undefined ? "" : `, watch gap ${(watchGapMs / 1_000).toFixed(1)} s`;
  const locks = lostLocks === undefined ? "" : `, ${lostLocks} locks lost`;
  const errors = Object.entries(failures).map(([text, count]) => `\n    ${count} × ${text}`);
  errors.push(...lockErrors.map((text) => `\n    ${text}`));
  return `${failedOf(noticed)} of ${requests} failed, ${slow} slow${gap}${locks}${errors.join("")}`;
}

const flags = flagsOf(
  {
    rows: { type: "string" },
    targets: { type: "string", default: "etcd,holdfast" },
    plot: { type: "string" },
  },
  USAGE,
);
const rows = (flags.rows?.split(",") ?? MATRIX.trim().split(/\s+/)).map(parseRow);
const targets = flags.targets
  .split(",")
  .map((name) =>
    name === "etcd" || name === "holdfast" ? name : misused(`there is no target ${name}`, USAGE),
  );
if (flags.plot !== undefined && (rows.length > 1 || rows[0]!.options.join() in CLIENTS)) {
  misused("--plot needs --rows with one row that uses Go's client", USAGE);
}
const missed: string[] = [];
for (const row of rows) {
  const panels: Panel[] = [];
  for (const kind of targets) {
    const noticed = await measure(kind, row);
    console.log(`${row.name} on ${kind}: ${describe(noticed)}`);
    if (kind === "holdfast" && !isWithinLimits(row, noticed)) missed.push(row.name);
    if (flags.plot === undefined) continue;
    const { timeline, failureAtMs } = noticed;
    assert.ok(timeline !== undefined, "Go's client reports a timeline");
    panels.push({ server: kind === "etcd" ? "etcd" : "Holdfast", timeline, failureAtMs });
  }
  if (flags.plot !== undefined) writeFileSync(flags.plot, drawPlot(row.name, panels));
}
if (missed.length > 0) console.log(`Over the limit: ${missed.join(", ")}`);
else if (targets.includes("holdfast")) console.log(`Within the limits: ${rows.length} rows`);
process.exitCode = missed.length > 0 ? 1 : 0;
