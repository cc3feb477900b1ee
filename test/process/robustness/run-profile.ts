/** Runs a traffic profile with faults on real members, with the same checks as the simulator. */
import { Prng } from "#base";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { NamespaceNetwork, namespacesMissing } from "../../support/harness/network.ts";
import type { Kind } from "../../support/harness/process.ts";
import type { Problem } from "../../support/model/history.ts";
import { type Profile, profileNamed } from "../../support/model/profiles.ts";
import { Failpoints } from "./failpoints.ts";
import { CheckedCluster } from "./checked-cluster.ts";
import { compressionFlagsOf } from "../../support/harness/compression.ts";
import { type FaultSite, PROCESS_FAULTS, SmallDisk } from "./process-faults.ts";

export interface RunOptions {
  readonly target: Kind;
  readonly profile: string;
  readonly seconds: number;
  readonly seed: number;
  readonly members: number;
  /** Names of the faults to use. By default, all that are available here. */
  readonly faults?: readonly string[];
  readonly say: (line: string) => void;
}

export interface Report {
  readonly problems: readonly Problem[];
  readonly calls: number;
  readonly answered: number;
  readonly answeredPerSecond: number;
  readonly revisions: number;
  readonly watches: number;
  readonly events: number;
  readonly faults: ReadonlyMap<string, number>;
  /** Faults that are unavailable here, and why. */
  readonly missing: ReadonlyMap<string, string>;
}

const LENGTH_MAX_MS = 4_000;
const REST_MAX_MS = 2_000;
/** How long traffic continues after the last fault. */
const CALM_MS = 1_000;
/** Extra wait for lease expiry, since a new leader restarts each TTL and extends it a little. */
const LEASE_SLACK_MS = 8_000;
/** Total request rate on a healthy cluster. Faults and a busy machine reduce it greatly. */
const ASKED_PER_SECOND = 600;
/**
 * Makes a member that was down for seconds need a snapshot. etcd 3.4 always keeps 5,000 entries.
 */
const SNAPSHOT_FLAGS: Readonly<Record<Kind, readonly string[]>> = {
  etcd: ["--snapshot-count", "1000"],
  holdfast: [
    ...["--snapshot-count", "300", "--snapshot-catchup-entries", "200"],
    ...["--backend-batch-interval", "500ms"],
  ],
};

/** Scales a profile to at least 100 requests a second, even while one member is frozen. */
function forProcesses(profile: Profile): Profile {
  const clients = profile.clients * 4;
  const controllers = profile.controllers * 3;
  return {
    ...profile,
    clients,
    controllers,
    leaseClients: profile.leaseClients * 2,
    restMaxMs: (2 * 1_000 * (clients + controllers)) / ASKED_PER_SECOND,
    keys: profile.keys * 2,
    timeoutMs: 500,
    hasAlarms: false,
    compactKeep: Math.max(profile.compactKeep, 400),
  };
}

export async function runProfile(options: RunOptions): Promise<Report> {
  const network = namespacesMissing() === false ? new NamespaceNetwork() : undefined;
  const smallDisk = SmallDisk.make();
  // Members with failpoints run from the sources, which take several times as long to start.
  const usesFailpoints = options.faults?.includes("failpoint") ?? true;
  const failpoints = options.target === "holdfast" && usesFailpoints ? new Failpoints() : undefined;
  const cluster = await ProcessCluster.start(options.target, {
    members: options.members,
    flags: SNAPSHOT_FLAGS[options.target],
    flagsOf: compressionFlagsOf(options.target),
    ...failpoints?.options,
    ...(network === undefined ? {} : { network }),
    directoryOf: (name) => (name === "m1" && smallDisk !== undefined ? smallDisk.path : ""),
  });
  const run = new ProfileRun(options, { cluster, network, smallDisk, failpoints });
  try {
    return await run.whole();
  } finally {
    await run.dispose();
    smallDisk?.remove();
    failpoints?.dispose();
  }
}

class ProfileRun {
  readonly #options: RunOptions;
  readonly #checked: CheckedCluster;
  readonly #site: FaultSite;
  readonly #faults = new Map<string, number>();
  readonly #missing = new Map<string, string>();

  constructor(
    options: RunOptions,
    parts: Pick<FaultSite, "cluster" | "network" | "smallDisk" | "failpoints">,
  ) {
    this.#options = options;
    const prng = new Prng(options.seed);
    this.#site = {
      ...parts,
      prng: new Prng(prng.uint32()),
      lengthMaxMs: LENGTH_MAX_MS,
      say: options.say,
      hide: (member) => {
        this.#checked.hide(member);
        this.#checked.unwatch(member);
      },
      reveal: (member) => {
        this.#checked.reveal(member);
        this.#checked.watch(member);
      },
    };
    const profile = forProcesses(profileNamed(options.profile));
    this.#checked = new CheckedCluster(parts.cluster, profile, new Prng(prng.uint32()));
  }

  async whole(): Promise<Report> {
    const startedMs = performance.now();
    this.#checked.traffic.start();
    await this.#strike(startedMs + this.#options.seconds * 1_000);
    await pause(CALM_MS);
    const seconds = (performance.now() - startedMs) / 1_000;
    const { answered } = this.#checked.traffic.side;
    await this.#checked.traffic.stop();
    const hasLeases = this.#checked.traffic.side.profile.leaseClients > 0;
    if (hasLeases) await pause(this.#checked.traffic.leaseMaxMs + LEASE_SLACK_MS);
    const problems = await this.#checked.verdict({ haveLeasesEnded: true, endsWatches: true });
    return this.#report(answered / seconds, problems);
  }

  async #strike(untilMs: number): Promise<void> {
    const { faults, say } = this.#options;
    const possible = PROCESS_FAULTS.filter((fault) => {
      if (faults !== undefined && !faults.includes(fault.name)) return false;
      const why = fault.missing(this.#site);
      if (why !== false) this.#missing.set(fault.name, why);
      return why === false;
    });
    const { prng } = this.#site;
    while (performance.now() < untilMs) {
      await pause(prng.below(REST_MAX_MS));
      if (possible.length === 0) continue;
      const { name, strike } = prng.pick(possible);
      const { answered } = this.#checked.traffic.side;
      say(`${Math.floor(performance.now() / 1_000)} s: ${name} (${answered} answered so far)`);
      await strike(this.#site);
      this.#faults.set(name, (this.#faults.get(name) ?? 0) + 1);
    }
  }

  #report(answeredPerSecond: number, problems: readonly Problem[]): Report {
    const { recorder, answered } = this.#checked.traffic.side;
    const events = recorder.watches.flatMap(({ responses }) => responses);
    return {
      problems,
      calls: recorder.calls.length,
      answered,
      answeredPerSecond,
      revisions: this.#checked.traffic.side.known,
      watches: recorder.watches.length,
      events: events.reduce((sum, response) => sum + response.events.length, 0),
      faults: this.#faults,
      missing: this.#missing,
    };
  }

  async dispose(): Promise<void> {
    await this.#checked.dispose();
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
