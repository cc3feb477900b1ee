/** Encodes alarm log entries, and controls whether etcd applies or skips them. */
import { ByteReader, type ByteWriter, unlessMalformed } from "#base";
import {
  decodeAlarmRequest,
  encodeAlarmRequest,
  isHiddenFromEtcd,
  readAlarmRequest,
} from "./alarm.ts";
import type { EntryCodec } from "./entry-codec.ts";
import { CHECKPOINT_FIELD } from "./lease.ts";
import { marshal } from "./marshal.ts";
import { AlarmAction, type AlarmRequest, AlarmType, type Entry, EntryType } from "./messages.ts";

const ALARM_FIELD = 10;
/** Field numbers for alarm requests that etcd must skip. */
const OPTIONAL_ALARM_FIELD = 2004;
const REWRITTEN_ALARM_FIELD = 2005;

export const ALARM_CODEC: EntryCodec<{ kind: "alarm"; alarm: AlarmRequest }> = {
  fields: [ALARM_FIELD, OPTIONAL_ALARM_FIELD, REWRITTEN_ALARM_FIELD],
  fieldOf: ({ alarm }) => (alarm.isOptional ? OPTIONAL_ALARM_FIELD : ALARM_FIELD),
  write: (writer, { alarm }) => encodeAlarmRequest(writer, alarm),
  read(reader, field, before) {
    const merged = field === ALARM_FIELD ? before?.alarm : undefined;
    const alarm: AlarmRequest = merged ?? { action: 0, memberId: 0n, alarm: 0 };
    readAlarmRequest(reader, alarm);
    if (field === OPTIONAL_ALARM_FIELD) alarm.isOptional = true;
    return { kind: "alarm", alarm };
  },
};

export function raisesHiddenAlarm(request: AlarmRequest): boolean {
  return request.action === AlarmAction.ACTIVATE && isHiddenFromEtcd(request);
}

/**
 * Hides an alarm from etcd by writing an empty lease checkpoint before it. etcd applies only the
 * checkpoint, which does nothing. Holdfast applies only the alarm, if it knows the alarm's field.
 * This also protects an etcd member that joins later and replays the entry.
 */
export function hideFromEtcd(writer: ByteWriter): void {
  writer.uint(CHECKPOINT_FIELD * 8 + 2);
  writer.uint(0);
}

/**
 * Earlier releases logged member-scoped alarms without hiding them: all before 0.3.0, and
 * TIME_TRAVEL before 0.7.0. Rewrites such an entry so that it is safe for etcd and means the same
 * to this release. Returns any other entry unchanged.
 */
export function entryForEtcd(entry: Entry): Entry {
  const { type, data } = entry;
  if (type !== EntryType.NORMAL || data[0] !== ALARM_FIELD * 8 + 2) return entry;
  // Leave a malformed entry unchanged. The error is reported when the entry is applied.
  const seen = unlessMalformed(() => decodeAlarmRequest(new ByteReader(data, 1).bytes()));
  if (seen === undefined || !raisesHiddenAlarm(seen)) return entry;
  const { memberId, alarm } = seen;
  const rewrite = (writer: ByteWriter): void => {
    if (alarm === AlarmType.NOSPACE) {
      // A member-scoped NOSPACE alarm replaces any cluster-wide alarm that the same member raised.
      // Write a DEACTIVATE request for etcd, so that it clears the cluster-wide alarm too.
      const cleared = { action: AlarmAction.DEACTIVATE, memberId, alarm };
      writer.uint(ALARM_FIELD * 8 + 2);
      const mark = writer.beginMessage();
      encodeAlarmRequest(writer, cleared);
      writer.endMessage(mark);
      writer.uint(REWRITTEN_ALARM_FIELD * 8 + 2);
    } else {
      hideFromEtcd(writer);
      writer.uint(ALARM_FIELD * 8 + 2);
    }
    writer.raw(data.subarray(1));
  };
  return { ...entry, data: marshal(rewrite, undefined) };
}
