/**
 * Files in a member's directory that relate its backups to those of another history, where the
 * names of the backups cannot. Only their names count. Releases up to 0.3.0 ignore them.
 *
 *   continues_<history>   The log was backed up there before the cluster had an incarnation.
 *   beside_<history>      The cluster still had a quorum when that later incarnation was backed up.
 */
import type { ObjectStore } from "#io";
import { pathIn } from "./location.ts";

export interface Marker {
  readonly relation: "continues" | "beside";
  readonly history: string;
}

/** Undefined for any other file. */
export function readMarker(name: string): Marker | undefined {
  const [, relation, history] = /^(continues|beside)_([0-9a-f]+(?:\.\d+)?)$/.exec(name) ?? [];
  return history === undefined ? undefined : { relation: relation as Marker["relation"], history };
}

/** Does nothing if `directory` has the marker already. */
export async function writeMarker(
  store: ObjectStore,
  directory: string,
  { relation, history }: Marker,
): Promise<void> {
  const name = `${relation}_${history}`;
  // Backups sort before it, since their names begin with a digit.
  const { objects } = await store.list(directory, relation);
  if (objects.some((object) => object.name === name)) return;
  await store.write(pathIn(directory, name), content());
}

async function* content(): AsyncGenerator<Uint8Array> {
  yield Buffer.from("A restore reads the name of this file. Keep it with the backups.\n");
}
