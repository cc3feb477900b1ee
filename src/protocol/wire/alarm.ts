/**
 * Codecs for the messages of the Maintenance.Alarm RPC, and for stored alarms. An alarm is stored
 * as a key in table `alarm`.
 */
import { ByteReader, type ByteWriter } from "#base";
import { fieldBig, fieldInt } from "./fields.ts";
import { encodeHeaderField } from "./header.ts";
import { type AlarmMember, type AlarmRequest, AlarmType, type ResponseHeader } from "./messages.ts";

/** The tag of field 2001, a Holdfast extension that limits an alarm to one member. */
const SCOPED_TAG = 2001 << 3;
/** The tag of field 2001 of a response, a Holdfast extension that lists member-scoped alarms. */
const SCOPED_ALARMS_TAG = (2001 << 3) | 2;
/** The tag of field 2002, a Holdfast extension that marks an operator's alarm in the log. */
const MANUAL_TAG = 2002 << 3;

export function decodeAlarmRequest(bytes: Buffer, lo = 0, hi = bytes.length): AlarmRequest {
  const request: AlarmRequest = { action: 0, memberId: 0n, alarm: 0 };
  readAlarmRequest(new ByteReader(bytes, lo, hi), request);
  return request;
}

export function readAlarmRequest(reader: ByteReader, request: AlarmRequest): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 8) request.action = reader.int32();
    else if (tag === 16) request.memberId = reader.bigUint();
    else if (tag === 24) request.alarm = reader.int32();
    else if (tag === SCOPED_TAG) request.isScoped = reader.bool();
    else if (tag === MANUAL_TAG) request.isManual = reader.bool();
    else reader.skip(tag);
  }
}

export function encodeAlarmRequest(writer: ByteWriter, request: AlarmRequest): void {
  fieldInt(writer, 8, request.action); // Field 1
  fieldBig(writer, 16, request.memberId); // Field 2
  fieldInt(writer, 24, request.alarm); // Field 3
  fieldScoped(writer, request);
  if (request.isManual !== true) return;
  writer.uint(MANUAL_TAG);
  writer.bool(true);
}

function fieldScoped(writer: ByteWriter, { isScoped }: { readonly isScoped?: boolean }): void {
  if (isScoped !== true) return;
  writer.uint(SCOPED_TAG);
  writer.bool(true);
}

/**
 * Whether the alarm must be hidden from etcd. Every member-scoped alarm must be: for NOSPACE or
 * CORRUPT, etcd would block writes in the whole cluster, and for TIME_TRAVEL, etcd 3.5 would panic.
 */
export function isHiddenFromEtcd({ isScoped }: AlarmMember): boolean {
  return isScoped === true;
}

/**
 * Bytes appended to a stored alarm to mark it as optional. They repeat the alarm's type field with
 * the value NONE, and in protobuf the last value wins.
 */
export const OPTIONAL_ALARM_SUFFIX = Buffer.from([16, AlarmType.NONE]);

/**
 * If a stored alarm is marked as optional (OPTIONAL_ALARM_SUFFIX), returns its bytes without that
 * mark. Otherwise returns undefined.
 */
export function optionalAlarmIn(row: Buffer): Buffer | undefined {
  const at = -OPTIONAL_ALARM_SUFFIX.length;
  return row.subarray(at).equals(OPTIONAL_ALARM_SUFFIX) ? row.subarray(0, at) : undefined;
}

export function encodeAlarmMember(writer: ByteWriter, member: AlarmMember): void {
  fieldBig(writer, 8, member.memberId); // Field 1
  fieldInt(writer, 16, member.alarm); // Field 2
  fieldScoped(writer, member);
}

export function decodeAlarmMember(bytes: Buffer, lo = 0, hi = bytes.length): AlarmMember {
  return readAlarmMember(new ByteReader(bytes, lo, hi));
}

function readAlarmMember(reader: ByteReader): AlarmMember {
  const member: AlarmMember = { memberId: 0n, alarm: 0 };
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 8) member.memberId = reader.bigUint();
    else if (tag === 16) member.alarm = reader.int32();
    else if (tag === SCOPED_TAG) member.isScoped = reader.bool();
    else reader.skip(tag);
  }
  return member;
}

/**
 * Whether the alarm says only that the disk of a member other than `id` is nearly full. etcd has no
 * such alarm, and its tools would call the member `id` unhealthy for it.
 */
export function isOtherDiskAlarm({ memberId, alarm, isScoped }: AlarmMember, id: bigint): boolean {
  return alarm === AlarmType.NOSPACE && isScoped === true && memberId !== id;
}

/**
 * etcd's clients see `shown`, without the scope, which etcdctl would print as an unknown field. The
 * member-scoped ones of all `alarms` follow in a field that those clients skip.
 */
export function encodeAlarmResponse(
  writer: ByteWriter,
  header: ResponseHeader,
  alarms: readonly AlarmMember[],
  shown: readonly AlarmMember[] = alarms,
): void {
  const field = (tag: number, { memberId, alarm }: AlarmMember): void => {
    writer.uint(tag);
    const mark = writer.beginMessage();
    encodeAlarmMember(writer, { memberId, alarm });
    writer.endMessage(mark);
  };
  encodeHeaderField(writer, header); // Field 1
  for (const alarm of shown) field(18, alarm); // Field 2
  for (const alarm of alarms) if (alarm.isScoped === true) field(SCOPED_ALARMS_TAG, alarm);
}

/** Returns all alarms of a response, each with its scope. */
export function decodeAlarmResponse(bytes: Buffer, lo = 0, hi = bytes.length): AlarmMember[] {
  const reader = new ByteReader(bytes, lo, hi);
  const keyOf = ({ memberId, alarm }: AlarmMember): string => `${memberId} ${alarm}`;
  const shown: AlarmMember[] = [];
  const scoped = new Map<string, AlarmMember>();
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag !== 18 && tag !== SCOPED_ALARMS_TAG) {
      reader.skip(tag);
      continue;
    }
    const outer = reader.enter();
    const alarm = readAlarmMember(reader);
    reader.leave(outer);
    if (tag === 18) shown.push(alarm);
    else scoped.set(keyOf(alarm), { ...alarm, isScoped: true });
  }
  return [...shown.filter((alarm) => !scoped.has(keyOf(alarm))), ...scoped.values()];
}

const NAMES = new Map<number, string>(
  Object.entries(AlarmType).map(([name, number]) => [number, name]),
);

/** The name shown to operators, or UNKNOWN for a type added by a later version. */
export function alarmName(alarm: number): string {
  return NAMES.get(alarm) ?? "UNKNOWN";
}
