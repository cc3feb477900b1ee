/**
 * The four checks that follow every step:
 *
 * 1. No acknowledged write is lost, no client sees a wrong result, and no member exits unasked.
 * 2. If `holdfast health` is green, every promise holds.
 * 3. If it is not, a finding names the mishap.
 * 4. Doing what that finding says makes it green.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { errorText } from "#base";
import { type Finding, findingText } from "#runbook";
import { OF_THE_MACHINE } from "../harness/diagnosis.ts";
import { has } from "./features.ts";
import { type Marker, PROMISES } from "./promises.ts";
import { type Health, type Site, Violation, WAIT_MS_MAX } from "./site.ts";

const POLL_MS = 2_000;
const GRACE_SECONDS = 60;

/** A fault that is still in effect when the checks begin. */
export interface Mishap {
  /** The codes of the findings that name it. */
  readonly codes: readonly string[];
  /** How long it lasts at least, if health stays green and every promise holds. */
  readonly seconds?: number;
  /** Does what the finding says and its commands cannot do. Also ends a mishap that did no harm. */
  readonly byHand?: (naming: readonly Finding[]) => Promise<unknown> | void;
}

/** Any change of leader can cause these, so their commands are run after every step. */
const AFTER_ELECTIONS = ["leader-held", "preferred-leader-backoff"];

/** Stands for the errors that health prints in place of findings if no member responds. */
export const NO_ENDPOINT = "no endpoint responds";

/** The findings that neither the machine nor the chosen features explain. */
function findingsOf(site: Site, { findings = [] }: Health) {
  const chosen = site.tls === undefined && has(site, "fleet", "auth");
  const explained = [
    ...OF_THE_MACHINE,
    ...(chosen ? ["peer-port-plain", "peer-port-open"] : []),
    ...(site.program === "current" ? [] : ["partly-checked"]),
  ];
  return findings.filter(({ state }) => !explained.includes(state));
}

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
    this.writes = Math.max(0, site.application.writes - 1);
    return { key, revision: await connection.put(key), atMs: performance.now() };
  }
}

/** Returns false if a member did not respond. */
async function checkWrites(site: Site): Promise<boolean> {
  for (const host of site.hosts) {
    using connection = site.connect(host);
    const difference = await site.application.difference(connection).catch(() => null);
    if (difference === null) return false;
    if (difference !== undefined)
      throw new Violation("no write is lost", `h${host}: ${difference}`);
  }
  return true;
}

/** Runs the commands of the first finding with each of these codes. */
async function runCommands(site: Site, health: Health, codes: readonly string[]): Promise<void> {
  for (const code of codes) {
    const { commands = [] } = health.findings?.find(({ state }) => state === code) ?? {};
    for (const command of commands) await site.retry(command);
  }
}

/** Returns once health is green and every promise holds, with the codes that named the mishap. */
export async function check(site: Site, caused?: Mishap): Promise<string[]> {
  let mishap = caused;
  let named: string[] = [];
  let promises = new Promises();
  for (let since = performance.now(); ; await sleep(POLL_MS)) {
    const health = await site.health();
    const elapsedMs = performance.now() - since;
    site.checkExits();
    const findings = findingsOf(site, health);
    const codes = health.members === undefined ? [NO_ENDPOINT] : findings.map(({ state }) => state);
    const isGreen = health.isHealthy && findings.length === 0;
    const isWell = isGreen && (await promises.hold(site, health)) && (await checkWrites(site));
    if (!isGreen) {
      promises = new Promises();
      site.note(`not green: ${codes.join(", ")}`);
    }

    if (mishap === undefined) {
      if (isWell) break;
      await runCommands(site, health, AFTER_ELECTIONS);
    } else {
      named = mishap.codes.filter((code) => codes.includes(code));
      if (named.length > 0 || (isWell && elapsedMs >= (mishap.seconds ?? 0) * 1_000)) {
        if (named.length > 0) site.record(`holdfast health # reports ${named.join(", ")}`);
        await mishap.byHand?.(findings.filter(({ state }) => named.includes(state)));
        // Commands may name the present revision, so they are read after the work by hand.
        if (named.length > 0) await runCommands(site, await site.health(), named);
        [mishap, promises, since] = [undefined, new Promises(), performance.now()];
        continue;
      }
    }

    if (elapsedMs > WAIT_MS_MAX * (isGreen ? 2 : 1)) {
      const afterRemedy = named.length > 0 ? "the remedy makes health green" : "health turns green";
      const lines = findings.map((finding) => `${finding.state}: ${findingText(finding)}`);
      const detail = lines.join("\n") || JSON.stringify(health);
      throw new Violation(mishap ? "a finding names the mishap" : afterRemedy, detail);
    }
  }
  site.checkExits();
  const [problem] = site.application.problems();
  if (problem !== undefined) throw new Violation(`the history: ${problem.check}`, problem.text);
  site.safeWrites = promises.writes;
  return named;
}
