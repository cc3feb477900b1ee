/**
 * Collects the reports of all hosts into the cluster report. Runs on each client request, and every
 * ten seconds to update metrics and the state that hosts learn from each other.
 */
import type {
  Absence,
  HealthReport,
  ClusterReport,
  ReportedMember,
  ReportedStandby,
} from "#assessment";
import { errorText } from "#base";
import { type Clock, type Logger, type Timer, type Timers, waitAtMost } from "#io";
import { diagnose, type Finding } from "#runbook";
import { agreementFindings } from "./agreement.ts";
import { backupSharingFindings } from "./backup-sharing.ts";
import type { Exchange, ExchangeOutcome } from "./exchange.ts";
import { handshakeFindings } from "./handshakes.ts";
import type { HostHealth } from "./report-routes.ts";

const PERIOD_MS = 10_000;
/** The periodic collection treats a host's report as missing if it is older than this. */
const AGE_MS_MAX = 3 * PERIOD_MS;

export interface KnownMember extends Omit<ReportedMember, "report" | "absence"> {
  /** The release that the member ran when it was last connected, such as "Holdfast 0.8.0". */
  readonly release: string | undefined;
}

export interface KnownStandby extends Pick<ReportedStandby, "name" | "zone" | "wasVoter"> {
  readonly peerUrls: readonly string[];
}

/** The names of the peers that encrypt their backups, and of peers whose setting is unknown. */
export interface PeerEncryption {
  readonly encrypting: readonly string[];
  readonly unknown: readonly string[];
}

export interface CollectorOptions {
  /** The ID of this host's member, in hex. */
  readonly id: string;
  readonly own: () => Promise<HostHealth>;
  readonly members: () => readonly KnownMember[];
  readonly standbys: () => readonly KnownStandby[];
  /** Additional findings about a standby, which the standby cannot detect itself. */
  readonly findingsOf: (standby: KnownStandby, isRoot: boolean) => readonly Finding[];
  readonly alarms: () => ClusterReport["alarms"];
  readonly exchange: Pick<Exchange, "close" | "lastReportOf" | "outcomeOf" | "refresh">;
  /** Called with the cluster report after each background round. */
  readonly onRound: (clusterReport: ClusterReport) => void;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly timers: Timers;
  readonly logger: Pick<Logger, "warn">;
}

export class Collector {
  readonly #options: CollectorOptions;
  readonly #timer: Timer;
  #hasAsked = false;
  #isClosed = false;

  constructor(options: CollectorOptions) {
    this.#options = options;
    this.#timer = options.timers.every(PERIOD_MS, () => void this.round());
  }

  /** Builds a cluster report from fresh host reports, waiting at most `waitMs` for them. */
  async clusterReport(waitMs: number, isRoot: boolean): Promise<ClusterReport> {
    const { own, clock, timers } = this.#options;
    const sinceMs = clock.monotonicMs();
    const [health] = await Promise.all([own(), waitAtMost(timers, waitMs, this.#refresh())]);
    return this.#compose(health, sinceMs, isRoot);
  }

  /**
   * Runs one periodic collection, and passes the cluster report to `onRound`. Never rejects,
   * because a failure to collect health reports must not stop the member.
   */
  async round(): Promise<void> {
    const { own, clock, onRound, logger } = this.#options;
    try {
      const [health] = await Promise.all([own(), this.#refresh()]);
      if (this.#isClosed) return;
      this.#hasAsked = true;
      onRound(this.#compose(health, clock.monotonicMs() - AGE_MS_MAX, true));
    } catch (error) {
      logger.warn("cannot collect the health reports", { error: errorText(error) });
    }
  }

  /** Which peers encrypt their backups. Undefined until every member has been polled once. */
  get encryption(): PeerEncryption | undefined {
    if (!this.#hasAsked) return undefined;
    const { exchange } = this.#options;
    const namesWhere = (encrypts: boolean | undefined): string[] =>
      this.#others()
        .filter(({ peerUrls }) => exchange.lastReportOf(peerUrls)?.encryptsBackups === encrypts)
        .map(({ id, name }) => name || id);
    return { encrypting: namesWhere(true), unknown: namesWhere(undefined) };
  }

  close(): void {
    this.#isClosed = true;
    this.#timer.cancel();
    this.#options.exchange.close();
  }

  #others(): KnownMember[] {
    return this.#options.members().filter(({ id }) => id !== this.#options.id);
  }

  #refresh(): Promise<void> {
    const hosts = [...this.#others(), ...this.#options.standbys()];
    return this.#options.exchange.refresh(hosts.map(({ peerUrls }) => peerUrls));
  }

  #compose(own: HostHealth, sinceMs: number, isRoot: boolean): ClusterReport {
    const { id: self, exchange, alarms } = this.#options;
    const healths: HostHealth[] = [];
    const shown = ({
      health,
      absence,
    }: ExchangeOutcome): Pick<ReportedStandby, "absence" | "report"> => {
      if (health === undefined) return { absence };
      healths.push(health);
      return { report: reportFor(health, isRoot) };
    };
    const members = this.#options.members().map(({ release, ...row }) => {
      if (row.id === self) return { ...row, ...shown({ health: own }) };
      return {
        ...row,
        ...shown(ofMember(exchange.outcomeOf(row.peerUrls, sinceMs), row.id, release)),
      };
    });
    const standbys = this.#options.standbys().map((row) => {
      const outcome = exchange.outcomeOf(row.peerUrls, sinceMs);
      const { report, absence } = shown(outcome);
      if (outcome.health === undefined || report === undefined) return { ...row, absence };
      const findings = [...report.findings, ...this.#options.findingsOf(row, isRoot)];
      const skew = { peer: own.name, seconds: outcome.skewSeconds ?? 0 };
      return { ...row, report: { ...report, findings }, skew };
    });
    const ofThisCluster = healths.filter((health) => isSameIncarnation(health, own));
    const refused = [...this.#others(), ...this.#options.standbys()].flatMap(({ name, peerUrls }) =>
      handshakeFindings(name || peerUrls.join(), own.name, exchange.outcomeOf(peerUrls, sinceMs)),
    );
    const count = isRoot ? 0 : hiddenCount(healths);
    const hidden = count === 0 ? [] : [diagnose("findings-hidden", { name: "", count })];
    return {
      members,
      standbys,
      alarms: alarms(),
      findings: [
        ...refused,
        ...agreementFindings(ofThisCluster),
        ...backupSharingFindings(ofThisCluster),
        ...hidden,
      ],
    };
  }
}

/**
 * Whether two hosts' incarnation IDs match. A missing ID matches any ID, because a standby or a
 * member that has just joined does not have an ID yet.
 */
export function isSameIncarnation(
  a: Pick<HostHealth, "incarnation">,
  b: Pick<HostHealth, "incarnation">,
): boolean {
  return a.incarnation === undefined || (b.incarnation ?? a.incarnation) === a.incarnation;
}

function ofMember(
  outcome: ExchangeOutcome,
  id: string,
  release: string | undefined,
): ExchangeOutcome {
  if (outcome.health === undefined) return { absence: named(outcome.absence, release) };
  if (outcome.health.member?.id === id) return outcome;
  const { idle } = outcome.health.agent ?? {};
  return { absence: { kind: "down", text: "the host at its peer URL does not run it", idle } };
}

function named(absence: Absence, release: string | undefined): Absence {
  return absence.kind === "old" && release !== undefined ? { ...absence, text: release } : absence;
}

/** The report as shown to clients, without peer-only fields such as the settings' fingerprints. */
function reportFor(health: HostHealth, isRoot: boolean): HealthReport {
  const { place, member, agent, clientUrls, faults, findings, findingsForUsers } = health;
  return {
    place,
    member,
    agent,
    clientUrls,
    faults,
    findings: isRoot ? findings : findingsForUsers,
  };
}

/** The number of finding codes that are hidden from users other than root. */
function hiddenCount(healths: readonly HostHealth[]): number {
  const hidden = healths.flatMap(({ findings, findingsForUsers }) =>
    findings.filter(({ state }) => !findingsForUsers.some((shown) => shown.state === state)),
  );
  return new Set(hidden.map(({ state }) => state)).size;
}
