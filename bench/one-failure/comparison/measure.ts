/** Runs one row on one server. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { errorText } from "#base";
import type { Kind } from "../../../test/support/harness/process.ts";
import { FAULTS, restoreLinks } from "../faults.ts";
import { Lab, type LabMember } from "../lab.ts";
import type { Connect } from "../libraries/client.ts";
import { Application, TTL_SECONDS } from "./application.ts";
import { keepCompacting } from "./compaction.ts";
import { grantAccess, logIn, outlastTokens, serverFlagsFor } from "./credentials.ts";
import { ENDPOINTS } from "./endpoints.ts";
import type { Row } from "./rows.ts";
import type { Outcome } from "./verdict.ts";

const LEAD_IN_MS = 500;
/** Long enough for a lease to expire, even if an election has extended it. */
const FAULT_SECONDS = TTL_SECONDS + 4;
/** A supervisor restarts a process at once. The other faults end by themselves. */
const SHORT_FAULT_SECONDS: Partial<Record<Row["fault"], number>> = {
  stop: 1,
  kill: 1,
  hiccup: 0,
  corrupt: 0,
  blackout: 0,
  stall: 0,
  two: 0,
  crowd: 0,
};
const AFTER_MS = 1_500;

export interface Run {
  readonly row: Row;
  readonly connect: Connect;
  readonly faultSeconds: number | undefined;
  readonly logDirectory: string;
}

async function setUp(
  lab: Lab,
  { row, connect }: Run,
): Promise<{ victim: LabMember; application: Application }> {
  await lab.start(3, row.credentials === "certificate", serverFlagsFor(row));
  await FAULTS[row.fault]!.prepare?.(lab);
  const credentials = await grantAccess(lab, row);
  const leader = await lab.leader();
  const victim = row.role === "leader" ? leader : lab.otherThan(leader);
  lab.note(`the victim is ${victim.name} at ${victim.clientUrl}`);
  const { urls, spread, used } = await ENDPOINTS[row.endpoints](lab, victim);
  const access = { urls, ...credentials };
  const isExpired = row.credentials === "expired";
  const application = new Application(lab, await connect(lab, access));
  const idleAccess = isExpired ? { ...access, token: await logIn(victim.clientUrl) } : access;
  // kube-apiserver has idle connections of its own, one for each resource.
  await application.open(
    row.library === "kubernetes" ? undefined : await connect(lab, idleAccess),
    victim,
  );
  await spread?.();
  const stop = application.startLoad();
  await Promise.all([used?.(), isExpired ? outlastTokens(victim.clientUrl) : undefined]);
  await sleep(LEAD_IN_MS);
  await stop();
  assert.ok(
    Object.keys(application.lost).length === 0,
    `lost before the fault: ${JSON.stringify(application.lost)}`,
  );
  assert.ok(
    (await lab.leader()) === leader,
    "the leader changed before the fault; leave the machine idle",
  );
  return { victim, application };
}

async function causeAndHeal(
  lab: Lab,
  victim: LabMember,
  { row, faultSeconds }: Run,
): Promise<void> {
  lab.note("the fault begins");
  const over = sleep((faultSeconds ?? SHORT_FAULT_SECONDS[row.fault] ?? FAULT_SECONDS) * 1_000);
  await Promise.all([over, FAULTS[row.fault]!.cause(victim, lab, over)]);
  if (row.fault === "stop" || row.fault === "kill") await victim.launch();
  else await restoreLinks(lab);
  lab.note("the fault has ended");
}

async function observe(lab: Lab, run: Run): Promise<Outcome> {
  const { victim, application } = await setUp(lab, run);
  const bystander = await lab.followerOtherThan(victim);
  const compacting = new AbortController();
  const compactions = keepCompacting(lab, bystander, compacting.signal);
  application.takeWatchGapMs();
  const stopDuring = application.startLoad();
  const leasesExpired = sleep(FAULT_SECONDS * 1_000 - AFTER_MS);
  await causeAndHeal(lab, victim, run);
  await application.recover();
  lab.note("the cluster has recovered");
  await leasesExpired;
  const during = stopDuring();
  const stopAfter = application.startLoad();
  compacting.abort();
  await sleep(AFTER_MS);
  const watchGapMs = application.takeWatchGapMs();
  const [after] = await Promise.all([stopAfter(), during]);
  await application.verify(bystander);
  const starved = (await compactions) === 0 && { compactions: "none succeeded" };
  return { during: await during, after, watchGapMs, lost: { ...application.lost, ...starved } };
}

export async function measure(kind: Kind, run: Run): Promise<Outcome> {
  await using lab = new Lab(kind);
  try {
    return await observe(lab, run);
  } catch (cause) {
    throw new Error(`on ${kind}: ${errorText(cause)}`, { cause });
  } finally {
    mkdirSync(run.logDirectory, { recursive: true });
    const save = (name: string, text: string): void =>
      writeFileSync(join(run.logDirectory, `${kind}-${name}.log`), text);
    save("client", `${lab.notes.join("\n")}\n`);
    for (const [at, { process }] of lab.members.entries()) save(`m${at}`, process.stderr);
  }
}
