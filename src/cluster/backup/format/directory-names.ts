/**
 * Names of the directories in a backup location: `<timeline>-<member>`.
 *
 * A timeline is one Raft log. It is named `<incarnation>`, or `<incarnation>.<n>` if a copy of the
 * cluster's data has forked from the existing timelines. While a cluster has etcd members it has no
 * incarnation, and its cluster ID is used instead.
 */

/** Strips `-<member>` from a backup directory's name or path, which leaves its timeline. */
export function timelineOf(directory: string): string {
  return directory.replace(/-[^-/]*\/*$/, "");
}

/** The name of the timeline, from the name or path of one of its directories. */
export function timelineNameOf(directory: string): string {
  return timelineOf(directory.split("/").findLast((part) => part !== "") ?? "");
}

/** Parses the member ID from a directory name. Undefined if it is not a member's directory. */
export function memberIdOf(directory: string): bigint | undefined {
  const id = /-([0-9a-f]{1,16})$/.exec(directory)?.[1];
  return id === undefined ? undefined : BigInt(`0x${id}`);
}

export interface TimelineId {
  readonly incarnation: string;
  /** 1 for the first timeline of the incarnation. */
  readonly number: number;
}

export function readTimelineName(name: string): TimelineId {
  const [, incarnation = name, number = "1"] = /^(.*)\.(\d{1,15})$/.exec(name) ?? [];
  return { incarnation, number: Number(number) };
}

export function nameTimeline({ incarnation, number }: TimelineId): string {
  return number === 1 ? incarnation : `${incarnation}.${number}`;
}

/**
 * The `--incarnation` value that selects one timeline. It includes the number even if that is 1.
 */
export function selectorOf({ incarnation, number }: TimelineId): string {
  return `${incarnation}.${number}`;
}
