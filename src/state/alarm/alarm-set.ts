/**
 * The replicated set of alarms and its table.
 *
 * A healthy cluster has at most a few alarms, so a sorted array suffices. A client may activate an
 * alarm for any member ID, though, so the set has a limit (ALARMS_MAX). The limit is part of the
 * state machine: every member rejects the same entry.
 *
 * Covers MA-01 and MA-02. Bucket `alarm`: marshalled AlarmMember -> empty.
 */
import type { Backend, Row } from "#backend";
import { MalformedError } from "#base";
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
} from "#wire";
import type { AlarmSet } from "./types.ts";

/** Maximum number of alarms. Activating more fails with `too many requests`. */
export const ALARMS_MAX = 1_000;
const SCAN_ROWS = 1_000;
const EMPTY = Buffer.alloc(0);

function compare(a: AlarmMember, b: AlarmMember): number {
  if (a.alarm !== b.alarm) return a.alarm - b.alarm;
  if (a.memberId === b.memberId) return 0;
  return a.memberId < b.memberId ? -1 : 1;
}

function encodeRow(alarm: AlarmMember): Buffer {
  return marshal(encodeAlarmMember, alarm);
}

/** Undefined for a malformed row or an unknown alarm type. Such rows stay in the table. */
function decodeRow(key: Buffer): AlarmMember | undefined {
  try {
    const { memberId, alarm, isScoped = false } = decodeAlarmMember(key);
    return isAlarm(alarm) ? alarmOf(memberId, alarm, isScoped) : undefined;
  } catch (error) {
    if (error instanceof MalformedError) return undefined;
    throw error;
  }
}

/** Whether a row of the table `alarm` must be left out of a store for etcd. */
export function isHiddenAlarmRow({ key }: Row): boolean {
  const alarm = decodeRow(key);
  return alarm !== undefined && isHiddenFromEtcd(alarm);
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
  const alarms: AlarmMember[] = [];
  let lo: Buffer = EMPTY;
  for (;;) {
    const rows = backend.scan("alarm", lo, undefined, SCAN_ROWS);
    for (const row of rows) {
      const alarm = decodeRow(row.key);
      if (alarm !== undefined) alarms.push(alarm);
    }
    const last = rows[rows.length - 1];
    if (rows.length < SCAN_ROWS || last === undefined) break;
    lo = Buffer.concat([last.key, Buffer.alloc(1)]);
  }
  return new StoredAlarms(backend, alarms.sort(compare));
}

class StoredAlarms implements AlarmSet {
  readonly #backend: Backend;
  /** Invariant: sorted by `compare`, no two equal, the same as the table. */
  readonly #alarms: AlarmMember[];
  isCapped = false;
  isCorrupt = false;
  scoped: readonly bigint[] = [];

  constructor(backend: Backend, alarms: AlarmMember[]) {
    this.#backend = backend;
    this.#alarms = alarms;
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
    const { memberId, alarm: type, isScoped = false } = request;
    const alarm = alarmOf(memberId, type, isScoped);
    const at = this.#find(alarm);
    const known = this.#alarms[at];
    // NOSPACE changes scope as the other members' free space changes. CORRUPT only widens: etcd
    // members never saw the member-scoped alarm, and need this one to stop writing.
    const mayChange = type === AlarmType.NOSPACE || (type === AlarmType.CORRUPT && !isScoped);
    const isScopeChanged = mayChange && isScoped !== (known?.isScoped ?? false);
    if (known !== undefined && !isScopeChanged) return [alarm];
    if (known !== undefined) this.#remove(at);
    if (this.#alarms.length >= ALARMS_MAX) return errors.TooManyRequests;
    this.#backend.put("alarm", encodeRow(alarm), EMPTY);
    this.#alarms.push(alarm);
    this.#alarms.sort(compare);
    this.#derive();
    return [alarm];
  }

  #deactivate(request: AlarmRequest): AlarmMember[] {
    const alarm: AlarmMember = { memberId: request.memberId, alarm: request.alarm };
    const at = this.#find(alarm);
    if (at < 0) return [];
    this.#remove(at);
    this.#derive();
    return [alarm];
  }

  /** Deletes the row of the stored alarm, whose key includes `isScoped`. */
  #remove(at: number): void {
    this.#backend.delete("alarm", encodeRow(this.#alarms[at] as AlarmMember));
    this.#alarms.splice(at, 1);
  }

  #find(wanted: AlarmMember): number {
    return this.#alarms.findIndex((alarm) => compare(alarm, wanted) === 0);
  }

  #derive(): void {
    const isClusterWide = (type: number) => (row: AlarmMember) =>
      row.alarm === type && row.isScoped !== true;
    this.isCapped = this.#alarms.some(isClusterWide(AlarmType.NOSPACE));
    this.isCorrupt = this.#alarms.some(isClusterWide(AlarmType.CORRUPT));
    this.scoped = this.#alarms
      .filter(({ alarm, isScoped }) => alarm === AlarmType.CORRUPT && isScoped)
      .map(({ memberId }) => memberId);
  }
}
