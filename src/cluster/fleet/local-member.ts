/** The running member, as far as the agent reads and changes it. Ids are in hex on this side. */
import { formatId } from "#datadir";
import type { Holdings } from "#lineage";
import { promised } from "#member";
import { NONE } from "#raft";
import { AlarmType } from "#wire";
import type { Action } from "./plan/step.ts";
import type { ManagedMember } from "./ports.ts";
import {
  type ClusterRef,
  type FleetRecord,
  isSameCluster,
  mayGetLeadership,
  readRecord,
} from "./record.ts";
import {
  hasSameUrls,
  hostRunning,
  type HostReport,
  type MemberReport,
  type MemberRow,
} from "./report.ts";

export function parseId(hex: string): bigint {
  return BigInt(`0x${hex}`);
}

export class LocalMember {
  readonly id: string;
  readonly #member: ManagedMember;
  /** By member id: its listed and actual peer URLs when Raft traffic was last redirected. */
  readonly #redirected = new Map<string, string>();
  #isPublished = false;
  #parsed: { row: string | undefined; record: FleetRecord } | undefined;

  constructor(member: ManagedMember) {
    this.id = formatId(member.id);
    this.#member = member;
    void member.published.then((isPublished) => {
      this.#isPublished = isPublished;
    });
    member.fleet.limitPriorityTransfers((id) => {
      const record = this.#record(member.fleet.record(), member.incarnation ?? "");
      return mayGetLeadership(record, formatId(id));
    });
  }

  get cluster(): ClusterRef {
    return { id: formatId(this.#member.clusterId), incarnation: this.#member.incarnation };
  }

  /** The term in which this member leads; undefined if it is not the leader. */
  get leaderTerm(): number | undefined {
    const { leader, id, raftTerm } = this.#member;
    return leader === id ? raftTerm : undefined;
  }

  get committed(): number {
    return this.#member.fleet.logPosition().committed;
  }

  /** With a leader, the rest of the log is about to be applied, and is not read. */
  get holdings(): Holdings {
    const { leader, fleet } = this.#member;
    if (leader === NONE || fleet.hasLostData()) return fleet.writes.recent();
    const { applied } = fleet.writes;
    return { committed: applied, logged: applied };
  }

  get storeBytes(): number {
    return this.#member.fleet.storeBytes();
  }

  get isQuarantined(): boolean {
    return this.#member.isQuarantined;
  }

  /** Ids whose rollback recovery has begun and not ended. */
  get repairing(): string[] {
    const alarms = this.#member.alarms().filter(({ alarm }) => alarm === AlarmType.TIME_TRAVEL);
    return alarms.map(({ memberId }) => formatId(memberId));
  }

  /** The members that are not known to support voter zones. */
  get outdated(): { readonly name: string }[] {
    const obstacles = this.#member.negotiation.obstacles("voterZones");
    return obstacles.map(({ id, name }) => ({ name: name || formatId(id) }));
  }

  /** On the leader: the time since the member last took part in Raft. */
  silentMs(id: string): number {
    return this.#member.fleet.silentMs(parseId(id));
  }

  leaderPriority(id: string): number {
    return this.#member.priorities.of(parseId(id));
  }

  isConnected(id: string): boolean {
    return this.#member.fleet.isConnected(parseId(id));
  }

  /** On the leader: the last index that the member has stored. */
  match(id: string): number {
    return this.#member.fleet.matchIndex(parseId(id));
  }

  report(others: readonly HostReport[]): MemberReport {
    const { leader, raftTerm, currentRevision, incarnation, clusterVersion, fleet } = this.#member;
    const { applied, lastTerm, lastIndex } = fleet.logPosition();
    const { lagMs, unfitness } = this.#member.replica;
    const ids = others.flatMap(({ member, stored }) => member?.id ?? stored?.memberId ?? []);
    return {
      id: this.id,
      // A member that lost data has left Raft, and only remembers who led then.
      leader: leader === NONE || fleet.hasLostData() ? undefined : formatId(leader),
      term: raftTerm,
      applied,
      lastTerm,
      lastIndex,
      revision: currentRevision,
      clusterVersion,
      keptMinorVersion: fleet.keptMinorVersion,
      isServing: this.#isPublished && !this.isQuarantined,
      ...fleet.fitness(),
      hasLostData: fleet.hasLostData() || undefined,
      lagMs: lagMs && Math.floor(lagMs),
      unfit: unfitness,
      members: this.#rows(),
      removed: ids.filter((id) => this.#member.isRemovedMember(parseId(id))),
      record: incarnation === undefined ? undefined : this.#record(fleet.record(), incarnation),
    };
  }

  #record(row: string | undefined, incarnation: string): FleetRecord {
    if (this.#parsed?.row !== row || this.#parsed?.record.incarnation !== incarnation) {
      this.#parsed = { row, record: readRecord(row, incarnation) };
    }
    return this.#parsed.record;
  }

  #rows(): MemberRow[] {
    return this.#member.members().map((row) => ({ ...row, id: formatId(row.id) }));
  }

  /** Dials members at their agents' current URLs, so that Raft works even if all hosts moved. */
  followAddresses(others: readonly HostReport[]): void {
    const rows = this.#rows();
    const own = others.filter(({ cluster }) => isSameCluster(cluster, this.cluster));
    for (const host of own) {
      const { member, peerUrls } = host;
      if (member === undefined || member.id === this.id) continue;
      const row = rows.find(({ id }) => id === member.id);
      // Skip unlisted members, except while joining: the URLs given at the join may be out of date.
      if (row === undefined && this.#isPublished) continue;
      if (host !== hostRunning(row ?? { id: member.id, peerUrls: [] }, own)) continue;
      const isMoved = !hasSameUrls(peerUrls, row?.peerUrls ?? []);
      const state = JSON.stringify([row?.peerUrls, peerUrls]);
      const last = this.#redirected.get(member.id);
      if (state === last || (last === undefined && !isMoved)) continue;
      this.#redirected.set(member.id, state);
      this.#member.fleet.redirect(parseId(member.id), peerUrls);
    }
  }

  /** Resolves when everything committed so far is applied here. */
  barrier(): Promise<void> {
    return promised((waiter) => this.#member.readIndex(waiter));
  }

  /** Leader only. Resolves when the record, and so every earlier entry, is applied here. */
  async commit(record: FleetRecord, waived?: string): Promise<void> {
    const { name = "", clientUrls = [] } = this.#rows().find(({ id }) => id === this.id) ?? {};
    const attributes = { name, clientUrls: [...clientUrls] };
    const content = { fleet: JSON.stringify(record), ...(waived !== undefined && { waived }) };
    await promised((waiter) => this.#member.fleet.commitRecord(content, attributes, waiter));
  }

  prepareRemoval(id: string): Promise<void> {
    return this.#member.fleet.prepareRemoval(parseId(id));
  }

  async perform(action: Action): Promise<void> {
    const { fleet } = this.#member;
    await promised<unknown>((waiter) => {
      if (action.kind === "add") return fleet.addLearner(action.peerUrls, waiter);
      const id = parseId(action.id);
      switch (action.kind) {
        case "update":
          return fleet.setPeerUrls(id, action.peerUrls, waiter);
        case "promote":
          return fleet.promote(id, waiter);
        case "remove":
          return fleet.remove(id, waiter);
        case "transfer":
          return fleet.transferLeadership(id, waiter);
        case "clear-alarm":
          return fleet.clearRollbackAlarm(id, waiter);
      }
    });
  }
}
