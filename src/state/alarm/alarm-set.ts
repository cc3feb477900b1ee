/**
 * The replicated set of alarms and its table.
 *
 * A healthy cluster has at most a few alarms, so a sorted array suffices. A client may activate an
 * alarm for any member ID, though, so the set has a limit (ALARMS_MAX). The limit is part of the
 * state machine: every member rejects the same entry.
 *
 * An alarm is "optional" if etcd skips it, and "required" otherwise. Optional alarms are kept apart
 * and never affect required alarms. Those must follow the rules of release 0.1.0, or entries
 * already in a log would apply differently.
 *
 * Covers MA-01 and MA-02. Each row of the `alarm` table has an encoded AlarmMember as its key, and
 * an empty value.
 */
import { type Backend, type Row, scanAll } from "#backend";
import { unlessMalformed } from "#base";
import { type EtcdError, errors } from "#errors";
import {
  AlarmAction,
  type AlarmMember,
  type AlarmRequest,
  AlarmType,
  decodeAlarmMember,
  encodeAlarmMember,
  isHiddenFromEtcd,
  marshal,
  OPTIONAL_ALARM_SUFFIX,
  optionalAlarmIn,
} from "#wire";
import type { AlarmSet } from "./types.ts";

/** Maximum number of alarms. Activating more fails with `too many requests`. */
export const ALARMS_MAX = 1_000;
/** The row in table `local` that lists the members for which an operator has raised NOSPACE. */
export const MANUAL_NOSPACE_KEY = Buffer.from("manual-nospace");
const EMPTY = Buffer.alloc(0);

function compare(a: AlarmMember, b: AlarmMember): number {
  if (a.alarm !== b.alarm) return a.alarm - b.alarm;
  if (a.memberId === b.memberId) return 0;
  return a.memberId < b.memberId ? -1 : 1;
}

/**
 * Decodes the alarm in a row's key. Returns undefined for a malformed row or an unknown alarm type;
 * such rows stay in the table.
 */
function decodeRow(key: Buffer): AlarmMember | undefined {
  const row = unlessMalformed(() => decodeAlarmMember(optionalAlarmIn(key) ?? key));
  if (row === undefined || !isAlarm(row.alarm)) return undefined;
  return alarmOf(row.memberId, row.alarm, row.isScoped ?? false);
}

/** Whether a row is a member-scoped alarm, which must be hidden from etcd. */
export function isHiddenAlarmRow({ key }: Row): boolean {
  const alarm = decodeRow(key);
  return alarm !== undefined && isHiddenFromEtcd(alarm);
}

/** The IDs that are being replaced by new members. A TIME_TRAVEL alarm marks each of them. */
export function replacedIds(alarms: readonly AlarmMember[]): bigint[] {
  return alarms.filter(({ alarm }) => alarm === AlarmType.TIME_TRAVEL).map((row) => row.memberId);
}

/**
 * The ID for the member that replaces `replaced`: the lower half of that ID, followed by the lower
 * half of `fresh`. Every later leader can thus tell which replacement an alarm belongs to.
 */
export function successorId(replaced: bigint, fresh: bigint): bigint {
  return (BigInt.asUintN(32, replaced) << 32n) | BigInt.asUintN(32, fresh);
}

export function isSuccessor(id: bigint, replaced: bigint): boolean {
  return id !== replaced && id === successorId(replaced, id);
}

function alarmOf(memberId: bigint, alarm: number, isScoped: boolean): AlarmMember {
  return isScoped ? { memberId, alarm, isScoped } : { memberId, alarm };
}

function isAlarm(alarm: number): boolean {
  const { NOSPACE, CORRUPT, TIME_TRAVEL } = AlarmType;
  return alarm === NOSPACE || alarm === CORRUPT || alarm === TIME_TRAVEL;
}

/** Loads the alarms from the table. The returned set writes its changes back to it. */
export function openAlarms(backend: Backend): AlarmSet {
  const required = new AlarmRows(backend, EMPTY);
  const optional = new AlarmRows(backend, OPTIONAL_ALARM_SUFFIX);
  for (const { key } of scanAll(backend, "alarm")) {
    const alarm = decodeRow(key);
    const owner = optionalAlarmIn(key) === undefined ? required : optional;
    if (alarm !== undefined) owner.alarms.push(alarm);
  }
  return new StoredAlarms(required, optional);
}

/**
 * The alarms whose keys in the `alarm` table end with `suffix`. The suffix separates optional
 * alarms, which etcd skips, from required alarms.
 */
class AlarmRows {
  /** Invariant: this list holds exactly the alarms in the table's rows, without duplicates. */
  readonly alarms: AlarmMember[] = [];
  readonly #backend: Backend;
  readonly #suffix: Buffer;

  constructor(backend: Backend, suffix: Buffer) {
    this.#backend = backend;
    this.#suffix = suffix;
  }

  find(wanted: AlarmMember): AlarmMember | undefined {
    return this.alarms.find((alarm) => compare(alarm, wanted) === 0);
  }

  /** Adds the alarm and writes its row. Returns false if the set is full. */
  add(alarm: AlarmMember): boolean {
    if (this.alarms.length >= ALARMS_MAX) return false;
    this.#backend.put("alarm", this.#key(alarm), EMPTY);
    this.alarms.push(alarm);
    return true;
  }

  /**
   * Removes the alarm with the member ID and type of `wanted`, whatever its scope. Returns whether
   * the alarm existed.
   */
  remove(wanted: AlarmMember): boolean {
    const known = this.find(wanted);
    if (known === undefined) return false;
    this.#backend.delete("alarm", this.#key(known));
    this.alarms.splice(this.alarms.indexOf(known), 1);
    return true;
  }

  #key(alarm: AlarmMember): Buffer {
    return Buffer.concat([marshal(encodeAlarmMember, alarm), this.#suffix]);
  }
}

class StoredAlarms implements AlarmSet {
  readonly #required: AlarmRows;
  readonly #optional: AlarmRows;
  /** All alarms, sorted. An optional alarm is omitted if it duplicates a required alarm. */
  #alarms: AlarmMember[] = [];
  isCapped = false;
  isCorrupt = false;
  scoped: readonly bigint[] = [];

  constructor(required: AlarmRows, optional: AlarmRows) {
    this.#required = required;
    this.#optional = optional;
    this.#derive();
  }

  apply(request: AlarmRequest): AlarmMember[] | EtcdError {
    if (request.alarm !== AlarmType.NONE && !isAlarm(request.alarm)) return errors.InvalidAlarm;
    switch (request.action) {
      case AlarmAction.GET:
        return this.#alarms.filter(
          (alarm) => request.alarm === AlarmType.NONE || alarm.alarm === request.alarm,
        );
      case AlarmAction.ACTIVATE:
        return request.alarm === AlarmType.NONE ? [] : this.#activate(request);
      case AlarmAction.DEACTIVATE:
        return this.#deactivate(request);
      default:
        return errors.InvalidAlarm;
    }
  }

  list(): readonly AlarmMember[] {
    return this.#alarms;
  }

  #activate(request: AlarmRequest): AlarmMember[] | EtcdError {
    const { memberId, alarm: type, isScoped = false, isOptional = false } = request;
    const alarm = alarmOf(memberId, type, isScoped || isOptional);
    const rows = isOptional ? this.#optional : this.#required;
    const known = this.#required.find(alarm) ?? rows.find(alarm);
    // NOSPACE moves between member-scoped and cluster-wide as other members' free space changes.
    const mayChange = type === AlarmType.NOSPACE && !isOptional;
    const isScopeChanged = mayChange && isScoped !== (known?.isScoped ?? false);
    if (known !== undefined && !isScopeChanged) return [alarm];
    rows.remove(alarm);
    if (!rows.add(alarm)) return errors.TooManyRequests;
    this.#derive();
    return [alarm];
  }

  #deactivate(request: AlarmRequest): AlarmMember[] {
    const alarm: AlarmMember = { memberId: request.memberId, alarm: request.alarm };
    const removed = [this.#required.remove(alarm), this.#optional.remove(alarm)];
    this.#derive();
    return removed.includes(true) ? [alarm] : [];
  }

  #derive(): void {
    // The sort is stable, so a required alarm precedes an equal optional one.
    const all = [...this.#required.alarms, ...this.#optional.alarms].sort(compare);
    this.#alarms = all.filter((row, at) => at === 0 || compare(row, all[at - 1] ?? row) !== 0);
    const isClusterWide = (type: number) => (row: AlarmMember) =>
      row.alarm === type && row.isScoped !== true;
    this.isCapped = all.some(isClusterWide(AlarmType.NOSPACE));
    this.isCorrupt = all.some(isClusterWide(AlarmType.CORRUPT));
    const quarantines = all.filter(
      ({ alarm, isScoped }) => alarm === AlarmType.CORRUPT && isScoped,
    );
    this.scoped = [...new Set(quarantines.map(({ memberId }) => memberId))];
  }
}
