/**
 * Marker files in a member's directory record how its backups relate to another timeline. Only
 * their names are read, and a release ignores the markers that it does not know.
 *
 * - `continues_<timeline>`: the same log was backed up under that name before the cluster had an
 *   incarnation.
 * - `beside_<timeline>`: this cluster still had a quorum when that later incarnation was backed up.
 * - `copies_<incarnation>`: the fleet was declared a separate copy of that incarnation.
 * - `replaces_<incarnation>`: the fleet was recovered to replace that incarnation.
 * - `ancestors_<a>-<b>`: the cluster was restored from incarnation a, which was restored from b.
 *   `ancestors_none` means that the restored data had no incarnation.
 */
import type { ObjectStore } from "#io";
import { pathIn } from "./location.ts";

export interface Marker {
  readonly relation: "continues" | "beside" | "copies" | "replaces";
  readonly timeline: string;
}

/** Parses a marker file name of the form `<relation>_<timeline>`. Undefined for any other name. */
export function readMarker(name: string): Marker | undefined {
  const [, relation, timeline] =
    /^(continues|beside|copies|replaces)_([0-9a-f]+(?:\.\d+)?)$/.exec(name) ?? [];
  return timeline === undefined
    ? undefined
    : { relation: relation as Marker["relation"], timeline };
}

/** Parses the incarnations from an `ancestors_` file name. Undefined for any other name. */
export function readAncestorsMarker(name: string): string[] | undefined {
  const list = /^ancestors_(none|[0-9a-f]+(?:-[0-9a-f]+)*)$/.exec(name)?.[1];
  return list === "none" ? [] : list?.split("-");
}

/** Writes the `ancestors_` marker file, unless the cluster has no record of its ancestors. */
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
  // This listing skips the backups, whose names begin with a digit and sort before the markers.
  const { objects } = await store.list(directory, relation);
  if (objects.some((object) => object.name === name)) return;
  await store.write(pathIn(directory, name), content());
}

async function* content(): AsyncGenerator<Uint8Array> {
  yield Buffer.from("A restore reads the name of this file. Keep it with the backups.\n");
}
