export { isHiddenAlarmRow, openAlarms } from "./alarm-set.ts";
export type * from "./types.ts";
export { alarmFields } from "./feature.ts";
