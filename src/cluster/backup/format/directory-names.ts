/**
 * Names of the directories in a backup location: `<history>-<member>`.
 *
 * A history is one Raft log. It is named `<incarnation>`, or `<incarnation>.<n>` if a copy of the
 * cluster's data has diverged from the histories that were there before. While a cluster has etcd
 * members it has no incarnation, and its cluster ID stands in.
 */

/** A directory's name or path without `-<member>`. */
export function timelineOf(directory: string): string {
  return directory.replace(/-[^-/]*\/*$/, "");
}

/** The name of the history, from the name or path of one of its directories. */
export function timelineNameOf(directory: string): string {
  return timelineOf(directory.split("/").findLast((part) => part !== "") ?? "");
}

/** Undefined if the name is not that of a member's directory. */
export function memberIdOf(directory: string): bigint | undefined {
  const id = /-([0-9a-f]{1,16})$/.exec(directory)?.[1];
  return id === undefined ? undefined : BigInt(`0x${id}`);
}

export interface TimelineId {
  readonly incarnation: string;
  /** 1 for the first history of the incarnation. */
  readonly number: number;
}

export function readTimelineName(name: string): TimelineId {
  const [, incarnation = name, number = "1"] = /^(.*)\.(\d{1,15})$/.exec(name) ?? [];
  return { incarnation, number: Number(number) };
}

export function nameTimeline({ incarnation, number }: TimelineId): string {
  return number === 1 ? incarnation : `${incarnation}.${number}`;
}

/** What `--incarnation` takes to select one history. The first has a number too. */
export function selectorOf({ incarnation, number }: TimelineId): string {
  return `${incarnation}.${number}`;
}
