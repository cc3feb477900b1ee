/**
 * Defines how alarms are applied, audited, restored and exported. A restore drops all alarms; the
 * restored cluster raises an alarm again if its cause remains.
 */
import { EtcdError } from "#errors";
import { type AuditLineFields, idText, type StoredFeature } from "#feature";
import {
  AlarmAction,
  type AlarmMember,
  type AlarmRequest,
  alarmName,
  isHiddenFromEtcd,
  type OperationOf,
} from "#wire";
import { openAlarms } from "./alarm-set.ts";
import type { AlarmSet } from "./types.ts";

export type AlarmResult = { kind: "alarm"; alarms: AlarmMember[]; revision: number };

export const ALARM_FEATURE: StoredFeature<AlarmSet, OperationOf<"alarm">, AlarmResult> = {
  entries: {
    kinds: ["alarm"],
    apply(set, { alarm }, { store }) {
      const alarms = set.apply(alarm);
      if (alarms instanceof EtcdError) return alarms;
      return { kind: "alarm", alarms, revision: store.currentRevision };
    },
    cost: () => 0,
    audit: ({ alarm }) =>
      alarm.action === AlarmAction.GET ? undefined : { operation: "Alarm", ...alarmFields(alarm) },
    isKnownTo: () => true,
  },
  holdsData: () => false,
  isRestored: () => false,
  afterRestore: "nothing",
  beforeExport(backend) {
    if (openAlarms(backend).list().every(isHiddenFromEtcd)) return undefined;
    return { warning: "an alarm is active, and etcd applies every alarm to the whole cluster" };
  },
  afterEtcd: "nothing",
  downgrade: "compatible",
};

export function alarmFields({ action, alarm, memberId }: AlarmRequest): AuditLineFields {
  const actions = { [AlarmAction.ACTIVATE]: "activate", [AlarmAction.DEACTIVATE]: "deactivate" };
  return {
    action: actions[action as keyof typeof actions] ?? "list",
    alarm: alarmName(alarm),
    targetMember: idText(memberId),
  };
}
