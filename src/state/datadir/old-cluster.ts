/** Collects facts about the cluster that a snapshot came from, using rows that a restore drops. */
import {
  CLUSTER_ANCESTRY,
  CLUSTER_LINEAGE,
  CLUSTER_LINEAGE_HEAD,
  type EtcdTable,
  META_CONSISTENT_INDEX,
  META_DIGEST,
  META_TERM,
} from "#backend";
import { unlessMalformed } from "#base";
import { type Lineage, LineageRecorder } from "#lineage";
import { AlarmType, decodeAlarmMember, decodeStateDigest, optionalAlarmIn } from "#wire";
import { ancestorsIn } from "./ancestry.ts";

export class OldCluster {
  incarnation: string | undefined;
  /** The incarnations that the old cluster was restored from, nearest first. */
  ancestors: readonly string[] = [];
  readonly #alarms = new Set<string>();
  #isHoldfast = false;
  #version = "";
  #appliedIndex = 0;
  #appliedTerm = 0;
  readonly #lineageRows = new Map<string, Buffer>();
  #digestIndex: number | undefined;

  /** Collects the facts in one row. Call for each row of the snapshot. */
  read(table: EtcdTable, key: Buffer, value: Buffer): void {
    if (table === "alarm") this.#alarms.add(alarmName(key));
    else if (table === "meta") this.#readMeta(key, value);
    else if (table === "cluster") this.#readCluster(key, value);
  }

  #readCluster(key: Buffer, value: Buffer): void {
    if (key.equals(CLUSTER_ANCESTRY)) this.ancestors = ancestorsIn(value);
    else if (key.equals(CLUSTER_LINEAGE) || key.equals(CLUSTER_LINEAGE_HEAD))
      this.#lineageRows.set(key.toString(), Buffer.from(value));
    else if (key.toString() === "clusterVersion") this.#version = value.toString();
    else if (key.toString() === "incarnation") {
      this.#isHoldfast = true;
      this.incarnation = value.toString();
    }
  }

  #readMeta(key: Buffer, value: Buffer): void {
    if (key.equals(META_DIGEST)) {
      this.#isHoldfast = true;
      this.#digestIndex = decodeStateDigest(value)?.index;
    } else if (key.toString() === META_CONSISTENT_INDEX) {
      this.#appliedIndex = Number(value.readBigUInt64BE(0));
    } else if (key.toString() === META_TERM) {
      this.#appliedTerm = Number(value.readBigUInt64BE(0));
    }
  }

  /**
   * Which writes the snapshot holds. None of the spans covers writes that were applied without a
   * lineage, as by etcd.
   */
  get lineage(): Lineage {
    return LineageRecorder.open({
      applied: { index: this.#appliedIndex, term: this.#appliedTerm },
      get: (_table, key) => this.#lineageRows.get(key.toString()),
    }).current;
  }

  /**
   * Whether the state digest is at the applied index. If not, etcd may have written to the store
   * without updating quota usage.
   */
  get isDigestCurrent(): boolean {
    return this.#digestIndex === this.#appliedIndex;
  }

  get alarms(): string[] {
    return [...this.#alarms];
  }

  /**
   * The etcd minor version that the old Holdfast cluster ran as, which a restore keeps. Undefined
   * for 3.7, and for snapshots taken by etcd, because restoring them is the way to upgrade their
   * data.
   */
  get compat(): number | undefined {
    const minor = /^3\.([4568])\./.exec(this.#version)?.[1];
    return this.#isHoldfast && minor !== undefined ? Number(minor) : undefined;
  }
}

function alarmName(row: Buffer): string {
  const alarm = unlessMalformed(() => decodeAlarmMember(optionalAlarmIn(row) ?? row))?.alarm;
  if (alarm === undefined) return "unreadable";
  return Object.entries(AlarmType).find(([, value]) => value === alarm)?.[0] ?? String(alarm);
}
