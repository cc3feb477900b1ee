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

export function encodeAlarmResponse(
  writer: ByteWriter,
  header: ResponseHeader,
  alarms: readonly AlarmMember[],
): void {
  encodeHeaderField(writer, header); // Field 1
  for (const alarm of alarms) {
    writer.byte(18); // Field 2
    const mark = writer.beginMessage();
    encodeAlarmMember(writer, alarm);
    writer.endMessage(mark);
  }
}

export function decodeAlarmResponse(bytes: Buffer, lo = 0, hi = bytes.length): AlarmMember[] {
  const reader = new ByteReader(bytes, lo, hi);
  const alarms: AlarmMember[] = [];
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag !== 18) {
      reader.skip(tag);
      continue;
    }
    const outer = reader.enter();
    alarms.push(readAlarmMember(reader));
    reader.leave(outer);
  }
  return alarms;
}

const NAMES = new Map<number, string>(
  Object.entries(AlarmType).map(([name, number]) => [number, name]),
);

/** The name shown to operators, or UNKNOWN for a type added by a later version. */
export function alarmName(alarm: number): string {
  return NAMES.get(alarm) ?? "UNKNOWN";
}
