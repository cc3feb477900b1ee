/** What a snapshot says about the cluster that it came from, in rows that a restore drops. */
import { type EtcdTable, META_DIGEST } from "#backend";
import { MalformedError } from "#base";
import { AlarmType, decodeAlarmMember, optionalAlarmIn } from "#wire";

export class OldCluster {
  readonly #alarms = new Set<string>();
  #isHoldfast = false;
  #version = "";

  /** To be called for each row of the snapshot. */
  read(table: EtcdTable, key: Buffer, value: Buffer): void {
    if (table === "alarm") this.#alarms.add(alarmName(key));
    else if (table === "meta") this.#isHoldfast ||= key.equals(META_DIGEST);
    else if (table === "cluster" && key.toString() === "incarnation") this.#isHoldfast = true;
    else if (table === "cluster" && key.toString() === "clusterVersion") {
      this.#version = value.toString();
    }
  }

  get alarms(): string[] {
    return [...this.#alarms];
  }

  /**
   * The older etcd minor version that a Holdfast cluster ran as, and that the restored one keeps.
   * Undefined for etcd's own snapshots: a restore is how those are taken to a newer version.
   */
  get compat(): number | undefined {
    const minor = /^3\.([4-6])\./.exec(this.#version)?.[1];
    return this.#isHoldfast && minor !== undefined ? Number(minor) : undefined;
  }
}

function alarmName(row: Buffer): string {
  try {
    const { alarm } = decodeAlarmMember(optionalAlarmIn(row) ?? row);
    return Object.entries(AlarmType).find(([, value]) => value === alarm)?.[0] ?? String(alarm);
  } catch (error) {
    if (error instanceof MalformedError) return "unreadable";
    throw error;
  }
}
