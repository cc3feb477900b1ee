export {
  isHiddenAlarmRow,
  isSuccessor,
  MANUAL_NOSPACE_KEY,
  openAlarms,
  replacedIds,
  successorId,
} from "./alarm-set.ts";
export type * from "./types.ts";
export { ALARM_FEATURE, alarmFields, type AlarmResult } from "./feature.ts";
