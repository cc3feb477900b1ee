/** The running member, as far as the agent reads and changes it. Ids are in hex on this side. */
import { formatId } from "../datadir/index.ts";
import { promised, type RaftMember } from "../member/index.ts";
import { NONE } from "../raft/index.ts";
import { AlarmAction, AlarmType } from "../wire/index.ts";
import type { Action } from "./plan/step.ts";
import { type ClusterRef, type FleetRecord, isSameCluster, readRecord } from "./record.ts";
import { hasSameUrls, type HostReport, type MemberReport, type MemberRow } from "./report.ts";

export function parseId(hex: string): bigint {
  return BigInt(`0x${hex}`);
}

export class LocalMember {
  readonly id: string;
  readonly #member: RaftMember;
  /** By member id: its listed and its actual URLs when the connection was last pointed there. */
  readonly #redirected = new Map<string, string>();
  #isPublished = false;
  #parsed: { row: string | undefined; record: FleetRecord } | undefined;

  constructor(member: RaftMember) {
    this.id = formatId(member.id);
    this.#member = member;
    void member.published.then((isPublished) => {
      this.#isPublished = isPublished;
    });
  }

  get cluster(): ClusterRef {
    return { id: formatId(this.#member.clusterId), incarnation: this.#member.incarnation };
  }

  /** The term in which it leads; undefined if it does not. */
  get leaderTerm(): number | undefined {
    const { leader, id, raftTerm } = this.#member;
    return leader === id ? raftTerm : undefined;
  }

  get committed(): number {
    return this.#member.parts.driver.committed;
  }

  get isQuarantined(): boolean {
    return this.#member.isQuarantined;
  }

  /** Ids whose rollback recovery has begun and not ended. */
  get repairing(): string[] {
    const alarms = this.#member.alarms().filter(({ alarm }) => alarm === AlarmType.TIME_TRAVEL);
    return alarms.map(({ memberId }) => formatId(memberId));
  }

  /** On the leader: since the member last took part in Raft. */
  silentMs(id: string): number {
    return id === this.id ? 0 : this.#member.parts.rollback.detector.silentMs(parseId(id));
  }

  isConnected(id: string): boolean {
    return this.#member.parts.network.connectedSinceMs(parseId(id)) !== undefined;
  }

  /** On the leader: the last index that the member has stored. */
  match(id: string): number {
    return this.#member.parts.driver.progressOf(parseId(id))?.match ?? 0;
  }

  report(others: readonly HostReport[]): MemberReport {
    const { leader, raftTerm, currentRevision, incarnation, parts } = this.#member;
    const { machine } = parts.state.current;
    const { applied, lastTerm, lastIndex } = parts.driver;
    const ids = others.flatMap(({ member }) => member?.id ?? []);
    return {
      id: this.id,
      leader: leader === NONE ? undefined : formatId(leader),
      term: raftTerm,
      applied,
      lastTerm,
      lastIndex,
      revision: currentRevision,
      isServing: this.#isPublished && !this.isQuarantined,
      members: this.#rows(),
      removed: ids.filter((id) => machine.isRemovedMember(parseId(id))),
      record:
        incarnation === undefined ? undefined : this.#record(machine.fleetRecord, incarnation),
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

  /** Dials members where their agents are, so that a leader is elected even if all have moved. */
  followAddresses(others: readonly HostReport[]): void {
    const rows = this.#rows();
    for (const { cluster, member, peerUrls } of others) {
      if (member === undefined || member.id === this.id) continue;
      const row = rows.find(({ id }) => id === member.id);
      // A joining member has no list yet, and the URLs that it was given may be out of date.
      if (!isSameCluster(cluster, this.cluster) || (row === undefined && this.#isPublished))
        continue;
      const isMoved = !hasSameUrls(peerUrls, row?.peerUrls ?? []);
      const state = JSON.stringify([row?.peerUrls, peerUrls]);
      const last = this.#redirected.get(member.id);
      if (state === last || (last === undefined && !isMoved)) continue;
      this.#redirected.set(member.id, state);
      this.#member.parts.network.update(parseId(member.id), peerUrls);
    }
  }

  /** Resolves when everything committed so far is applied here. */
  barrier(): Promise<void> {
    return promised((waiter) => this.#member.readIndex(waiter));
  }

  /** Resolves when it is applied here, and with it all that the log held before. Leader only. */
  async commit(record: FleetRecord): Promise<void> {
    const { id: memberId, parts } = this.#member;
    const { name = "", clientUrls = [] } = this.#rows().find(({ id }) => id === this.id) ?? {};
    const attributes = { name, clientUrls: [...clientUrls] };
    const fleet = JSON.stringify(record);
    await promised((waiter) =>
      parts.proposer.proposeAsLeader(
        { kind: "memberAttributesSet", memberId, attributes, fleet },
        waiter,
      ),
    );
  }

  /** The planner has checked the quorum, so the delay of --strict-reconfig-check is skipped. */
  async perform(action: Action): Promise<void> {
    const { cluster, proposer } = this.#member.parts;
    await promised<unknown>((waiter) => {
      if (action.kind === "add") return cluster.changes.add(action.peerUrls, true, waiter, true);
      const id = parseId(action.id);
      switch (action.kind) {
        case "update":
          return cluster.changes.update(id, action.peerUrls, waiter);
        case "promote":
          return cluster.changes.promote(id, waiter);
        case "remove":
          return cluster.changes.removeLost(id, waiter);
        case "transfer":
          return cluster.moveLeader(id, waiter);
        case "clear-alarm": {
          const alarm = {
            action: AlarmAction.DEACTIVATE,
            memberId: id,
            alarm: AlarmType.TIME_TRAVEL,
          };
          return proposer.proposeAsLeader({ kind: "alarm", alarm }, waiter);
        }
      }
    });
  }
}
