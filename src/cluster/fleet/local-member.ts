/** The agent's interface to its running member. Member IDs are hex strings in this interface. */
import { formatId } from "#datadir";
import { errors } from "#errors";
import type { StoredWrites } from "#lineage";
import { storedWritesOf, memberFacts, promised } from "#member";
import {
  type Choice,
  type ClusterRef,
  type HostFacts,
  isSameCluster,
  type MemberRow,
  parseId,
} from "#recovery";
import { AlarmType } from "#wire";
import type { Action } from "./plan/step.ts";
import type { ManagedMember } from "./ports.ts";
import { amend, type FleetRecord, mayGetLeadership, readRecord, replacing } from "./record.ts";
import { hasSameUrls, type HostReport, hostRunning, type MemberReport } from "./report.ts";

export class LocalMember {
  readonly id: string;
  readonly #member: ManagedMember;
  /**
   * Remembers the members whose Raft traffic `followAddresses` has redirected, to avoid repeating a
   * redirect. The key is the member ID. The value is the JSON of its peer URLs in the member list
   * and in its agent's report.
   */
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

  get storedWrites(): StoredWrites {
    return storedWritesOf(this.#member);
  }

  get storeBytes(): number {
    return this.#member.fleet.storeBytes();
  }

  /** The peer URLs that the member dials during a repair. Undefined at other times. */
  get repairUrls(): string[] | undefined {
    const { isQuarantined, fleet, core } = this.#member;
    if (!isQuarantined || (fleet.isFenced() && !fleet.hasLostData())) return undefined;
    // A member without a store knows only the peers that it loaded at startup.
    const listed = this.#member.members();
    return (listed.length > 0 ? listed : core.recovered.knownPeers).flatMap((row) => row.peerUrls);
  }

  /** The IDs of the members that are recovering from a disk rollback. */
  get repairing(): string[] {
    const alarms = this.#member.alarms().filter(({ alarm }) => alarm === AlarmType.TIME_TRAVEL);
    return alarms.map(({ memberId }) => formatId(memberId));
  }

  /** The members that are not known to support voter zones. */
  get outdated(): { readonly name: string }[] {
    const blockingMembers = this.#member.negotiation.blockingMembers("voterZones");
    return blockingMembers.map(({ id, name }) => ({ name: name || formatId(id) }));
  }

  /** The time since member `id` last took part in Raft. Only the leader knows this. */
  silentMs(id: string): number {
    return this.#member.fleet.silentMs(parseId(id));
  }

  leaderPriority(id: string): number {
    return this.#member.priorities.of(parseId(id));
  }

  isConnected(id: string): boolean {
    return this.#member.fleet.isConnected(parseId(id));
  }

  /** The index of the last log entry that member `id` has stored. Only the leader knows this. */
  match(id: string): number {
    return this.#member.fleet.matchIndex(parseId(id));
  }

  report(others: readonly HostFacts[], isIncumbent: boolean): MemberReport {
    const { incarnation, clusterVersion, fleet } = this.#member;
    const record =
      incarnation === undefined ? undefined : this.#record(fleet.record(), incarnation);
    return {
      ...memberFacts(this.#member, { isPublished: this.#isPublished, isIncumbent, record, others }),
      clusterVersion,
      keptMinorVersion: fleet.keptMinorVersion,
      ...fleet.fitness(),
      compaction: this.#member.compaction.mode,
      distrustsCompaction: this.#member.compaction.distrustsRecord,
      record,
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
      // Skip a member that is not in the member list, unless the local member is still joining. The
      // peer URLs that it received on joining may be out of date.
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

  /** Resolves when the local member has applied every entry committed so far. */
  barrier(): Promise<void> {
    return promised((waiter) => this.#member.readIndex(waiter));
  }

  /** Commits an operator's choice of this cluster's timeline over another. */
  async choose({ waived, replaces }: Choice, wallMs: number): Promise<void> {
    await this.barrier();
    const { record } = this.report([], false);
    if (record === undefined) throw errors.NotLeader;
    const text = "an operator kept this timeline, and discarded another";
    const event = { at: new Date(wallMs).toISOString(), text };
    await this.commit(amend(replacing(record, replaces), {}, event), JSON.stringify(waived));
  }

  /**
   * Commits the fleet record through Raft. Resolves when the local member has applied it, and
   * therefore every earlier entry too.
   */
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
