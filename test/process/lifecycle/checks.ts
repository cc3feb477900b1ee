/**
 * The four checks that follow every step:
 *
 * 1. No acknowledged write is lost, no client sees a wrong result, and no member exits unasked.
 * 2. If `holdfast health` is green, every promise holds.
 * 3. A finding names the mishap, unless the mishap says why none is due. The other hosts serve.
 *    No finding lasts that the mishap does not explain.
 * 4. Doing what that finding says, once, makes health green.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { errorText } from "#base";
import { type Finding, findingText } from "#runbook";
import { METHODS } from "../../support/harness/client.ts";
import { OF_THE_MACHINE } from "../../support/harness/diagnosis.ts";
import { has } from "./features.ts";
import { type Marker, PROMISES } from "./promises.ts";
import { Violation, WAIT_MS_MAX } from "./shell.ts";
import type { Health, Site } from "./site.ts";

const GRACE_SECONDS = 60;

/** How long health may be silent about a mishap. */
const NOTICE_SECONDS = 75;

/** How long a finding may last that no mishap explains, such as one of an election. */
const UNEXPLAINED_SECONDS = 45;

/** What health must say about a mishap. */
export type Expectation =
  | {
      /** A finding must have one of these. */
      readonly codes: readonly [string, ...string[]];
      readonly excuse?: undefined;
    }
  | {
      /** Why no finding is due. Every promise must then hold for as long as health is green. */
      readonly excuse: string;
      /** The findings that may name it all the same. */
      readonly codes?: readonly string[];
    };

/** A fault that is still in effect when the checks begin. */
export type Mishap = Expectation & {
  /** The finding must name this host or flag. */
  readonly about?: string;
  /** Further causes that health may report while it lasts. */
  readonly also?: readonly string[];
  /** A finding that blames something else. It fails the test at once. */
  readonly isWrong?: (finding: Finding, health: Health) => boolean;
  /** How long it lasts at least. */
  readonly seconds?: number;
  /** In place of NOTICE_SECONDS. */
  readonly noticeSeconds?: number;
  /** Health must see it through a tunnel to any host but this one. */
  readonly victim?: number;
  /** These hosts must take writes while it lasts. */
  readonly serving?: readonly number[];
  /** Findings that its remedy can leave. Their own commands must clear them. */
  readonly leaves?: readonly string[];
  /** Does what the finding says and its commands cannot do. Also ends a mishap that did no harm. */
  readonly byHand?: (naming: readonly Finding[]) => Promise<unknown> | void;
};

/** Any change of leader can cause these, so their commands are run after every step. */
const AFTER_ELECTIONS = ["leader-held", "preferred-leader-backoff"];

/** Stands for the errors that health prints in place of findings if no member responds. */
export const NO_ENDPOINT = "no endpoint responds";

/** The findings of a host that does not respond. */
export const DOWN = ["unreachable", "standby-missing", NO_ENDPOINT] as const;

/** The findings in `awaited`, and those that neither the machine nor the features explain. */
function findingsOf(site: Site, health: Health, awaited: readonly string[] = []): Finding[] {
  const { members, findings = [] } = health;
  if (members === undefined)
    return [{ state: NO_ENDPOINT, problem: JSON.stringify(health) } as Finding];
  const chosen = site.tls === undefined && has(site, "fleet", "auth");
  const explained = [
    ...OF_THE_MACHINE,
    ...(chosen ? ["peer-port-plain", "peer-port-open"] : []),
    ...(has(site, "zones") && site.members < 3 ? ["zone-holds-quorum"] : []),
    ...(site.program === "current" ? [] : ["partly-checked"]),
  ];
  // After a switchover the settings are changed, but a host has its old flag until its next start.
  const current = findings.filter(({ parameters }) => parameters?.["setting"] !== "--voter-zones");
  // A new member replays long keys faster than it can record them, and says so for an hour.
  const isOfReplay = ({ state, problem }: Finding): boolean =>
    site.hasLongKeysInLog && state === "audit-log-failing" && /lost since the member/.test(problem);
  const isExplained = (one: Finding): boolean => explained.includes(one.state) || isOfReplay(one);
  return current.filter((one) => awaited.includes(one.state) || !isExplained(one));
}

function describe(findings: readonly Finding[]): string {
  return findings.map((finding) => `${finding.state}: ${findingText(finding)}`).join("\n");
}

/** A check costs much CPU time, so a long wait makes fewer. */
const pause = (sinceMs: number): Promise<void> =>
  sleep(performance.now() - sinceMs < 10_000 ? 2_000 : 5_000);

let markers = 0;

class Promises {
  #marker: Marker | undefined;
  #brokenSince = new Map<string, number>();
  /** The number of the application's writes that came before the marker. */
  writes = 0;

  /** Throws if one has been broken for too long. */
  async hold(site: Site, health: Health): Promise<boolean> {
    let promise: { name: string; graceSeconds?: number } = { name: "each endpoint serves" };
    try {
      const marker = (this.#marker ??= await this.#mark(site));
      for (const each of PROMISES) {
        promise = each;
        if (each.applies?.(site) ?? true) await each.check(site, { marker, health });
        this.#brokenSince.delete(each.name);
      }
      return true;
    } catch (error) {
      if (error instanceof Violation) throw error;
      const { name, graceSeconds = GRACE_SECONDS } = promise;
      const since = this.#brokenSince.get(name) ?? performance.now();
      this.#brokenSince.set(name, since);
      site.note(`health is green; waiting until ${name}: ${errorText(error).split("\n")[0]}`);
      if (performance.now() - since <= graceSeconds * 1_000) return false;
      throw new Violation(`green: ${name}`, errorText(error));
    }
  }

  async #mark(site: Site): Promise<Marker> {
    using connection = site.connect(site.hosts[0]!);
    markers += 1;
    const key = `/marker/${markers}`;
    const { id: lease } = await connection.call(METHODS.leaseGrant, { ttl: 1n });
    await connection.call(METHODS.put, { key: Buffer.from(`/leased${key}`), lease });
    this.writes = Math.max(0, site.application.writes - 1);
    return { key, revision: await connection.put(key), atMs: performance.now() };
  }
}

/** Returns false if a member did not respond. */
async function checkWrites(site: Site): Promise<boolean> {
  for (const host of site.servers) {
    using connection = site.connect(host);
    const difference = await site.application.difference(connection).catch(() => null);
    if (difference === null) return false;
    if (difference !== undefined)
      throw new Violation("no write is lost", `h${host}: ${difference}`);
  }
  return true;
}

/** Runs the commands of the first finding with each of these codes, and none of them twice. */
async function runCommands(site: Site, { findings = [] }: Health, codes: readonly string[]) {
  const naming = codes.flatMap((code) => findings.find(({ state }) => state === code) ?? []);
  await site.sh(...new Set(naming.flatMap(({ commands = [] }) => commands)));
}

/** The function runs the commands for each of AFTER_ELECTIONS and `more` once. */
function remedyOfElections(site: Site, ...more: string[]): (health: Health) => Promise<void> {
  let left = [...AFTER_ELECTIONS, ...more];
  return async (health) => {
    await runCommands(site, health, left);
    left = left.filter((code) => !health.findings?.some(({ state }) => state === code));
  };
}

/** Throws unless each host takes a write soon, or is excused after it has failed to. */
async function checkServing(
  site: Site,
  hosts: readonly number[],
  isExcused: (host: number) => Promise<boolean>,
): Promise<void> {
  for (const host of hosts) {
    for (const since = performance.now(); ; await sleep(1_000)) {
      using connection = site.connect(host);
      const error = await connection.put("/probe").then(() => undefined, errorText);
      if (error === undefined) break;
      if (performance.now() - since < GRACE_SECONDS * 1_000) continue;
      if (await isExcused(host)) break;
      throw new Violation("the cluster serves during the mishap", `h${host}: ${error}`);
    }
  }
}

function isNaming(site: Site, finding: Finding, { codes = [], about }: Mishap): boolean {
  if (!codes.includes(finding.state)) return false;
  if (finding.state === NO_ENDPOINT) return site.members < 3;
  if (about === undefined) return true;
  const words = `${finding.member} ${findingText(finding)}`.split(/[^\w-]+/);
  return words.includes(about);
}

/** The causes that are none of the mishaps' findings, and have none of them as a symptom. */
function unexplained(site: Site, health: Health, mishaps: readonly Mishap[]): Finding[] {
  const { findings = [] } = health;
  const expected = mishaps.flatMap(({ codes = [], also = [], leaves = [] }) => [
    ...codes,
    ...also,
    ...leaves,
  ]);
  const explained = findings
    .filter(({ state }) => expected.includes(state) || AFTER_ELECTIONS.includes(state))
    .map((finding) => findings[finding.causedBy ?? -1] ?? finding);
  return findingsOf(site, health).filter(
    (finding) =>
      finding.state !== NO_ENDPOINT &&
      finding.causedBy === undefined &&
      !finding.isProgress &&
      !explained.includes(finding),
  );
}

async function checkExplained(
  site: Site,
  first: Health,
  mishaps: readonly Mishap[],
): Promise<void> {
  const since = performance.now();
  for (let health = first; ; health = await site.health()) {
    const others = unexplained(site, health, mishaps);
    if (others.length === 0) return;
    if (performance.now() - since > UNEXPLAINED_SECONDS * 1_000)
      throw new Violation("the mishap explains every finding", describe(others));
    site.note(`not explained: ${others.map(({ state }) => state).join(", ")}`);
    await pause(since);
  }
}

/** Waits until a finding names the mishap, and applies the remedy. Returns the codes that did. */
async function remedy(site: Site, mishap: Mishap, all: readonly Mishap[]): Promise<string[]> {
  const isLast = mishap === all.at(-1);
  const { codes = [], excuse, seconds = 0, noticeSeconds = NOTICE_SECONDS } = mishap;
  let promises = new Promises();
  let naming: Finding[] = [];
  const afterElections = remedyOfElections(site);
  for (const since = performance.now(); ; await pause(since)) {
    // A slow poll must not count as silence.
    const elapsedSeconds = (performance.now() - since) / 1_000;
    const health = await site.health();
    site.checkExits();
    const wrong = health.findings?.filter((finding) => mishap.isWrong?.(finding, health)) ?? [];
    if (wrong.length > 0) throw new Violation("no finding blames something else", describe(wrong));
    const findings = findingsOf(site, health, codes);
    naming = findings.filter((finding) => isNaming(site, finding, mishap));
    if (naming.length > 0) {
      await sleep(Math.max(0, since + seconds * 1_000 - performance.now()));
      await checkExplained(site, seconds > 0 ? await site.health() : health, all);
      break;
    }
    const isGreen = health.isHealthy && findings.length === 0;
    if (!isGreen) promises = new Promises();
    site.note(`health has: ${findings.map(({ state }) => state).join(", ") || "no finding"}`);
    if (excuse !== undefined) {
      // While another mishap waits for its remedy, findings and broken promises may be its.
      const isWell =
        !isLast || (isGreen && (await promises.hold(site, health)) && (await checkWrites(site)));
      if (isWell && elapsedSeconds >= seconds) break;
      await afterElections(health);
      await moveLeftOutBackups(site, findings);
      if (elapsedSeconds * 1_000 < seconds * 1_000 + WAIT_MS_MAX) continue;
      throw new Violation("an excused mishap does no harm", describe(findings));
    }
    if (elapsedSeconds > noticeSeconds) {
      const expected = `expected ${codes.join(" or ")} about ${mishap.about ?? "the cluster"}`;
      const detail = `${expected}, but health has:\n${describe(findings) || "no finding"}`;
      throw new Violation("a finding names the mishap", detail);
    }
  }
  const named = [...new Set(naming.map(({ state }) => state))];
  if (named.length > 0) site.record(`holdfast health # reports ${named.join(", ")}`);
  site.tunnel = undefined;
  // While an earlier mishap lasted, a standby may have replaced the voter that it struck.
  const struck = all.slice(0, all.indexOf(mishap)).map(({ about }) => about);
  await checkServing(site, mishap.serving ?? [], async (host) => {
    if (!has(site, "standby") || !struck.includes(`h${host}`)) return false;
    const { members = [] } = await site.health();
    return members.length >= site.members && members.every(({ name }) => name !== `h${host}`);
  });
  await mishap.byHand?.(naming);
  // Commands may name the present revision, so they are read after the work by hand.
  if (naming.some(({ commands }) => commands)) await runCommands(site, await site.health(), named);
  return named;
}

/** A restore cannot discard backups that it does not see. The finding says to move them. */
async function moveLeftOutBackups(site: Site, findings: readonly Finding[]): Promise<void> {
  if (!site.application.hasJustLostWrites) return;
  const named = findings
    .filter(({ problem }) => problem.includes("holds writes that its cluster lacks"))
    .flatMap(({ action }) => action.match(/[0-9a-f]{16}[\w.]*-/g) ?? []);
  for (const prefix of new Set(named)) {
    if (has(site, "bucket")) await site.bucket!.delete(`prod/${prefix}`);
    else await site.sh(`rm -rf share/backups/${prefix}* h*/backup-disk/backups/${prefix}*`);
  }
}

/** Waits until health is green, without the findings in `named`, and every promise holds. */
async function turnGreen(site: Site, named: readonly string[], left: string[]): Promise<void> {
  let promises = new Promises();
  const afterElections = remedyOfElections(site, ...left);
  for (const since = performance.now(); ; await pause(since)) {
    const health = await site.health();
    site.checkExits();
    await site.followRoles(health);
    const findings = findingsOf(site, health, named);
    const isGreen = health.isHealthy && findings.length === 0;
    const isKept = isGreen && (await promises.hold(site, health)) && (await checkWrites(site));
    // A finding that is left may appear only after those writes.
    if (isKept && (left.length === 0 || findingsOf(site, await site.health()).length === 0)) break;
    if (!isGreen) {
      promises = new Promises();
      site.note(`not green: ${findings.map(({ state }) => state).join(", ")}`);
    }
    await afterElections(health);
    await moveLeftOutBackups(site, findings);
    if (performance.now() - since > WAIT_MS_MAX * (isGreen ? 2 : 1)) {
      const check = named.length > 0 ? "the remedy makes health green" : "health turns green";
      throw new Violation(check, describe(findings) || JSON.stringify(health));
    }
  }
  site.safeWrites = promises.writes;
  site.application.hasJustLostWrites = false;
}

/** Remedies the mishaps in turn. Returns the codes that named them. */
export async function check(site: Site, mishaps: readonly Mishap[] = []): Promise<string[]> {
  const named: string[] = [];
  for (const mishap of mishaps) named.push(...(await remedy(site, mishap, mishaps)));
  const left = mishaps.flatMap(({ leaves = [] }) => leaves);
  await turnGreen(site, named, left);
  site.checkExits();
  const [problem] = site.application.problems();
  if (problem !== undefined) throw new Violation(`the history: ${problem.check}`, problem.text);
  return named;
}

/** Nothing happens to the cluster for so long, and no finding may come. */
export async function staysGreen(site: Site, seconds: number): Promise<void> {
  site.record(`for i in $(seq ${seconds}); do holdfast health --strict; sleep 1; done`);
  for (const since = performance.now(); performance.now() - since < seconds * 1_000;) {
    const health = await site.health();
    const findings = findingsOf(site, health).filter(
      ({ state }) => !AFTER_ELECTIONS.includes(state),
    );
    if (findings.length > 0 || !health.isHealthy)
      throw new Violation("no mishap, no finding", describe(findings));
    await pause(since);
  }
}
