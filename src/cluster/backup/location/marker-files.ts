/**
 * Files in a member's directory that relate its backups to those of another history, where the
 * names of the backups cannot. Only their names count. A release ignores those that it lacks.
 *
 *   continues_<history>   The log was backed up there before the cluster had an incarnation.
 *   beside_<history>      The cluster still had a quorum when that later incarnation was backed up.
 *   copies_<incarnation>  The fleet was declared a separate copy of that one.
 *   replaces_<incarnation>  The fleet was recovered to take the place of that one.
 *   ancestors_<a>-<b>     The cluster was restored from incarnation a, and that one from b. With
 *                         `none`, from data that names no incarnation.
 */
import type { ObjectStore } from "#io";
import { pathIn } from "./location.ts";

export interface Marker {
  readonly relation: "continues" | "beside" | "copies" | "replaces";
  readonly timeline: string;
}

/** Undefined for any other file. */
export function readMarker(name: string): Marker | undefined {
  const [, relation, timeline] =
    /^(continues|beside|copies|replaces)_([0-9a-f]+(?:\.\d+)?)$/.exec(name) ?? [];
  return timeline === undefined
    ? undefined
    : { relation: relation as Marker["relation"], timeline };
}

/** Undefined for any other file. */
export function readAncestorsMarker(name: string): string[] | undefined {
  const list = /^ancestors_(none|[0-9a-f]+(?:-[0-9a-f]+)*)$/.exec(name)?.[1];
  return list === "none" ? [] : list?.split("-");
}

/** Does nothing for a cluster without a record of its ancestors. */
export async function writeAncestorsMarker(
  store: ObjectStore,
  directory: string,
  ancestors: readonly string[] | undefined,
): Promise<void> {
  if (ancestors === undefined) return;
  await writeOnce(store, directory, "ancestors", ancestors.join("-") || "none");
}

export function writeMarker(
  store: ObjectStore,
  directory: string,
  { relation, timeline }: Marker,
): Promise<void> {
  return writeOnce(store, directory, relation, timeline);
}

async function writeOnce(
  store: ObjectStore,
  directory: string,
  relation: string,
  subject: string,
): Promise<void> {
  const name = `${relation}_${subject}`;
  // Backups sort before it, since their names begin with a digit.
  const { objects } = await store.list(directory, relation);
  if (objects.some((object) => object.name === name)) return;
  await store.write(pathIn(directory, name), content());
}

async function* content(): AsyncGenerator<Uint8Array> {
  yield Buffer.from("A restore reads the name of this file. Keep it with the backups.\n");
}
