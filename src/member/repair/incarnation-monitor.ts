/**
 * Looks into peers of another incarnation, which integrity/incarnation-filter.ts keeps out.
 *
 * If this member holds data, the conflict is reported and an operator decides. If it has never
 * stored anything, it bootstrapped only because it could not reach its cluster, and it rejoins that
 * cluster as soon as one with a leader is found.
 */
import { errorText } from "../../base/index.ts";
import { asideLabel, formatId, writeRejoin } from "../../datadir/index.ts";
import type { IncarnationSide } from "../../diagnosis/index.ts";
import type { IncarnationFilter } from "../../integrity/index.ts";
import type { Clock, Disk, Logger, PeerCaller, PeerMember, PeerReport } from "../../io/index.ts";
import { NONE } from "../../raft/index.ts";
import type { Driver } from "../replication/driver.ts";
import {
  bestReport,
  discover,
  type Discovery,
  hasServed,
  joinAs,
  rejoinNote,
  rowAt,
} from "../startup/discovery.ts";
import type { CurrentState } from "../state/state-ref.ts";

const SURVEY_PERIOD_MS = 1_000;
/** Callers whose URLs are remembered. Beyond: the oldest is forgotten. */
const CALLERS_MAX = 32;

export interface IncarnationMonitorOptions {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly name: string;
  readonly dataDirectory: string;
  readonly own: () => string | undefined;
  /** rollback-recovery.ts is bringing it back. */
  readonly isBeingReplaced: () => boolean;
  readonly filter: IncarnationFilter;
  /** Undefined: peers cannot be surveyed, and conflicts are filtered without being reported. */
  readonly discovery: Discovery | undefined;
  readonly state: CurrentState<"lessor" | "machine" | "store">;
  readonly driver: Pick<Driver, "applied" | "lastIndex" | "leader">;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The member is to be closed and opened again. */
  readonly onReplaced: () => void;
}

export interface IncarnationConflict {
  readonly ours: IncarnationSide;
  readonly theirs: IncarnationSide;
  /** This side has no leader, or was bootstrapped while a member on the other side was away. */
  readonly isBlocking: boolean;
  /** The other side, as it lists itself. */
  readonly peers: readonly PeerMember[];
}

export class IncarnationMonitor {
  readonly #options: IncarnationMonitorOptions;
  readonly #callers = new Map<bigint, readonly string[]>();
  /** Of the last survey: members of other incarnations. */
  #foreign: readonly PeerReport[] = [];
  #surveyAtMs = Number.NEGATIVE_INFINITY;
  #isSurveying = false;
  #afterSurvey: (() => void) | undefined;
  /** Another incarnation that lists this member's URLs under another id, or is about to. */
  #listedAnewBy: string | undefined;
  #isDone = false;

  constructor(options: IncarnationMonitorOptions) {
    this.#options = options;
  }

  /** Whether a peer's HTTP request may be served. */
  admits({ id, incarnation, peerUrls }: PeerCaller): boolean {
    const { filter, own } = this.#options;
    if (incarnation !== undefined && incarnation !== own()) {
      this.#callers.set(id, peerUrls);
      const [oldest = id] = this.#callers.keys();
      if (this.#callers.size > CALLERS_MAX) this.#callers.delete(oldest);
    }
    return filter.admits(id, incarnation);
  }

  tick(nowMs: number): void {
    if (nowMs < this.#surveyAtMs || this.#isSurveying || this.#isDone) return;
    const { filter, own, driver } = this.#options;
    // A joining member meets the incarnation of its leader before it has applied it.
    const isJoining = own() === undefined && driver.leader !== NONE;
    if (isJoining || (filter.others.length === 0 && this.#listedAnewBy === undefined)) {
      this.#foreign = [];
      return;
    }
    this.#surveyAtMs = nowMs + SURVEY_PERIOD_MS;
    this.#startSurvey();
  }

  /**
   * A peer says that this member's id was removed. Calls `removed`, unless that happened in an
   * incarnation which this member does not hold, and which lists its peer URLs under a newer id.
   */
  checkRemoval(removed: () => void): void {
    const { own, filter } = this.#options;
    if (own() !== undefined && filter.others.length === 0) return removed();
    if (this.#isSurveying) this.#afterSurvey = removed;
    else this.#startSurvey(removed);
  }

  #startSurvey(then?: () => void): void {
    const { logger } = this.#options;
    this.#isSurveying = true;
    this.#afterSurvey = then;
    void this.#survey()
      .catch((error: unknown) => logger.warn("cannot rejoin yet", { error: errorText(error) }))
      .finally(() => {
        this.#isSurveying = false;
        if (this.#listedAnewBy === undefined && !this.#isDone) this.#afterSurvey?.();
      });
  }

  async #survey(): Promise<void> {
    const { id: self, discovery, filter, own, state } = this.#options;
    if (discovery === undefined) return;
    const members = state.current.machine.members();
    const urls = [
      ...members.flatMap(({ peerUrls }) => peerUrls),
      ...filter.others.flatMap((id) => this.#callers.get(id) ?? []),
    ];
    const reports = await discover(discovery, urls);
    const isForeign = ({ incarnation }: PeerReport): boolean =>
      incarnation !== undefined && incarnation !== own();
    this.#foreign = reports.filter(isForeign);
    this.#listedAnewBy = this.#foreign.find((one) => {
      const row = rowAt(one, discovery.peerUrls);
      return row === undefined ? one.replacing.length > 0 : row.id !== self;
    })?.incarnation;
    const candidates = own() === undefined ? reports : this.#foreign;
    await this.#rejoinIfEmpty(candidates, discovery.peerUrls);
  }

  #isEmpty(): boolean {
    const { state, driver } = this.#options;
    const { store, lessor } = state.current;
    return store.currentRevision <= 1 && lessor.size === 0 && driver.applied >= driver.lastIndex;
  }

  async #rejoinIfEmpty(reports: readonly PeerReport[], urls: readonly string[]): Promise<void> {
    const { id, clusterId, own, state, dataDirectory, disk, clock, logger } = this.#options;
    const report = bestReport(reports.filter((one) => one.clusterId === clusterId));
    const row = report && rowAt(report, urls);
    if (this.#isDone || this.#options.isBeingReplaced() || !this.#isEmpty()) return;
    if (report?.isLeader !== true || row === undefined) return;
    // Under the right id and without a history of its own, it simply has to catch up.
    if (own() === undefined && row.id === id) return;
    // Of two empty clusters that list each other, only the smaller gives way.
    const size = state.current.machine.members().length;
    if ((report.data?.revision ?? 0) <= 1 && own() !== undefined && report.members.length <= size) {
      return;
    }
    // A write that arrives before the member has closed is moved aside, and never removed.
    const reason = own() === undefined ? "empty" : (`incarnation-${own()}` as const);
    const note = rejoinNote(joinAs(report, row), asideLabel(clock.wallMs(), reason));
    await writeRejoin(disk, dataDirectory, note);
    if (this.#isDone) return;
    this.#isDone = true;
    logger.warn("this member has no data and found its cluster running; rejoining it", {
      "local-member-id": formatId(id),
      incarnation: report.incarnation,
    });
    this.#options.onReplaced();
  }

  /** The incarnation that waits for this member, which has data but no incarnation of its own. */
  get strandedFrom(): string | undefined {
    const { own, driver, isBeingReplaced } = this.#options;
    if (this.#listedAnewBy === undefined || own() !== undefined || isBeingReplaced())
      return undefined;
    return driver.leader !== NONE || this.#isEmpty() ? undefined : this.#listedAnewBy;
  }

  /** One for each other incarnation that responded to the last survey. */
  conflicts(): IncarnationConflict[] {
    const incarnation = this.#options.own();
    if (incarnation === undefined || this.#foreign.length === 0) return [];
    // The survey may be from before this member applied its own.
    const foreign = this.#foreign.filter((report) => report.incarnation !== incarnation);
    const { id, name, state, driver } = this.#options;
    const { store, machine } = state.current;
    const members = machine.members();
    const rowsOf = (reports: readonly PeerReport[]) => {
      const urls = reports.flatMap((one) => ownRow(one)?.peerUrls ?? []);
      return members.filter(({ peerUrls }) => peerUrls.some((url) => urls.includes(url)));
    };
    const away = rowsOf(foreign);
    const ours = {
      incarnation,
      members: members
        .filter((row) => row.id === id || (row.name !== "" && !away.includes(row)))
        .map((row) => (row.id === id ? name : row.name)),
      keys: store.keyCount,
      revision: store.currentRevision,
    };
    const groups = Map.groupBy(foreign, (report) => report.incarnation ?? "");
    return [...groups].map(([other, reports]) => ({
      ours,
      theirs: {
        incarnation: other,
        members: [...new Set(reports.map((one) => ownRow(one)?.name || formatId(one.id)))],
        keys: bestReport(reports)?.data?.keys ?? 0,
        revision: bestReport(reports)?.data?.revision ?? 0,
      },
      peers: reports.flatMap((one) => ownRow(one) ?? []),
      isBlocking: driver.leader === NONE || rowsOf(reports).some((row) => !hasServed(row)),
    }));
  }

  close(): void {
    this.#isDone = true;
  }
}

function ownRow({ id, members }: PeerReport): PeerMember | undefined {
  return members.find((row) => row.id === id);
}
