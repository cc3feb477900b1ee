/**
 * The two procedures of a fleet at two sites, with a fault at one step of a switchover. Consecutive
 * seeds take each step and each fault in turn. The seed also decides how far that step has got.
 */
import assert from "node:assert/strict";
import { REVISION_BUMP } from "../../../src/programs/disaster/recover.ts";
import { DEAD_AFTER_MS, type Site, type TwoSites } from "./sim-sites.ts";

/** The command, three promotions, removals and new replicas, and one leadership transfer. */
export const STEPS = 11;
const INTERRUPTIONS = ["short cut", "long cut", "leader killed"] as const;
const LOSSES = ["east cut off", "east dead", "west cut off", "west dead"] as const;

const REST_MS = 700;
const BUSY_REST_MS = 20;
const PAUSE_MS_MAX = 1_000;
const SHORT_MS = 1_500;
const LONG_MS = DEAD_AFTER_MS + 3_000;
/** A decision is logged before it is carried out, which takes up to two round trips. */
const DELAYS_MS = [0, 0, 1, 10, 30, 50, 70, 100];

/** Begins a switchover, and runs until its decision number `step` is under way. */
async function reachStep(fleet: TwoSites, step: number): Promise<void> {
  const { cluster } = fleet;
  await fleet.switchOver("west");
  await cluster.until(() => fleet.decisions.length >= step, `step ${step}`);
  await cluster.run(cluster.prng.pick(DELAYS_MS));
}

/** Without a fault, no client of either site waits for long. Returns the longest pause. */
export async function measureSwitchover(fleet: TwoSites): Promise<string> {
  await fleet.start(BUSY_REST_MS);
  await fleet.switchOver("west");
  await fleet.untilVotesIn("west");
  await fleet.finish();
  assert.equal(fleet.decisions.length, STEPS, fleet.decisions.join("\n"));
  const [east, west] = [fleet.clients.east.pauseMs, fleet.clients.west.pauseMs];
  const text = `paused ${Math.ceil(east)} ms in the east and ${Math.ceil(west)} ms in the west`;
  assert.ok(Math.max(east, west) < PAUSE_MS_MAX, text);
  return text;
}

/** Returns the fault that it injected. */
export async function interruptSwitchover(fleet: TwoSites, seed: number): Promise<string> {
  const step = 1 + (seed % STEPS);
  const fault = INTERRUPTIONS[seed % INTERRUPTIONS.length] as string;
  await fleet.start(REST_MS);
  const before = fleet.leader;
  await reachStep(fleet, step);
  if (fault === "leader killed") (fleet.leader ?? before)?.crash();
  else fleet.cut();
  const isLong = fault === "leader killed" ? fleet.cluster.prng.chance(0.5) : fault === "long cut";
  await fleet.run(isLong ? LONG_MS : SHORT_MS);
  fleet.heal();
  await fleet.untilVotesIn("west");
  assert.equal(fleet.clusters.size, 1, "the cluster keeps its ID and incarnation");
  await fleet.finish();
  const revisions = [...fleet.cluster.invariants.chronicle.keys()];
  assert.equal(Math.max(...revisions), revisions.length + 1, "no revision is skipped");
  return `${fault} at step ${step}`;
}

/** Loses a site at a step of a switchover, or before any at step 0. Returns what happened. */
export async function loseSite(fleet: TwoSites, seed: number): Promise<string> {
  const { cluster } = fleet;
  const step = (3 * seed + Math.floor(seed / LOSSES.length)) % (STEPS + 1);
  const loss = LOSSES[seed % LOSSES.length] as string;
  const [lost, left]: [Site, Site] = loss.startsWith("east") ? ["east", "west"] : ["west", "east"];
  await fleet.start(REST_MS);
  if (step > 0) await reachStep(fleet, step);
  if (loss.endsWith("dead")) for (const host of fleet.hostsOf(lost)) host.crash();
  else fleet.cut();
  await fleet.run(LONG_MS);
  assert.equal(fleet.clusters.size, 1, "no site recovers by itself");
  assert.ok(step > 0 || fleet.decisions.length === 0, `unasked: ${fleet.decisions.join(", ")}`);

  const hosts = fleet.hostsOf(left);
  // What the operator is told: each replica has every write from before it last heard the leader.
  const lags = hosts.flatMap(({ node }) => node.member?.replica.lagMs ?? []);
  const heardMs = cluster.nowMs - Math.min(...lags);
  const hasLeader = hosts.some(({ node: { member } }) => member && member.leader === member.id);
  const survivor = await fleet.operator.disaster(hosts);
  assert.equal(survivor === undefined, hasLeader, "a site either has a leader or may recover");
  if (survivor === undefined) {
    fleet.heal();
    await fleet.untilVotesIn(step === 0 ? "east" : "west");
    await fleet.finish();
    return `${loss}, quorum kept`;
  }

  assert.ok(survivor.node.running.currentRevision > REVISION_BUMP);
  const heard = fleet.acknowledged.filter(({ atMs }) => atMs < heardMs);
  for (const { key } of [...heard, ...fleet.clients[left].acknowledged])
    assert.equal(cluster.read(survivor.node, key), key, `the recovery lacks ${key}`);
  // The survivor comes first, since an empty host of its site may join a cluster that still serves.
  fleet.kept = [survivor, ...hosts.filter((host) => host !== survivor)];
  // The old site returns at once, while the survivors join, or after that.
  await fleet.run(cluster.prng.pick([0, 2_000, LONG_MS]));
  fleet.heal();
  await fleet.untilVotesIn(left);
  assert.equal(fleet.clusters.size, 2);
  assert.ok(fleet.operator.commands.length <= 2, "one more command resolves the fork");
  await fleet.finish();
  return `${loss}, recovered`;
}
