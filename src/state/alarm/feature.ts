import { type Fields, idText } from "#feature";
import { AlarmAction, type AlarmRequest, alarmName } from "#wire";

export function alarmFields({ action, alarm, memberId }: AlarmRequest): Fields {
  const actions = { [AlarmAction.ACTIVATE]: "activate", [AlarmAction.DEACTIVATE]: "deactivate" };
  return {
    action: actions[action as keyof typeof actions] ?? "list",
    alarm: alarmName(alarm),
    targetMember: idText(memberId),
  };
}
