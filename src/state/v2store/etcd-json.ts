/** The whole v2 store: as a list, or as the JSON that etcd up to 3.6 keeps in a Raft snapshot. */
import { type Key, SlicedTask, WorkBudget } from "#base";
import { type RowSource, readIndex } from "./rows.ts";
import { type V2Entry, V2Tree } from "./tree.ts";
import type { V2Node } from "./types.ts";
import { EVERYTHING, walk } from "./walk.ts";

const NEVER = "0001-01-01T00:00:00Z";

interface JsonNode {
  readonly Path: string;
  readonly CreatedIndex: number;
  readonly ModifiedIndex: number;
  readonly ExpireTime: string;
  readonly Value: string;
  /** Null for a file. */
  readonly Children: Record<string, JsonNode> | null;
}

/**
 * Serializes the clients' keys from `rows` under "/1". `clusterFiles` adds, by full path, the files
 * that etcd keeps under "/0": "/0/version", "/0/members/<id>/attributes" and so on. Without `rows`,
 * "/1" and the index are left out, and an etcd that loads the JSON keeps its existing keys and
 * index.
 */
export function v2StoreAsEtcdJson(
  rows: RowSource | undefined,
  clusterFiles: Iterable<readonly [path: string, value: string]> = [],
): string {
  const root = plainNode("/", undefined);
  const children = root.Children as Record<string, JsonNode>;
  children["0"] = plainNode("/0", undefined);
  if (rows !== undefined) children["1"] = keysOf(V2Tree.load(rows));
  for (const [path, value] of clusterFiles) addFile(root, path, value);
  const index = rows && (readIndex(rows) ?? 0);
  return JSON.stringify({ Root: root, CurrentIndex: index, CurrentVersion: 2 });
}

/** Every node that is stored, parents first. */
export function allV2Nodes(rows: RowSource): V2Node[] {
  return entriesOf(V2Tree.load(rows)).map(({ node }) => node);
}

function entriesOf({ root }: V2Tree): V2Entry[] {
  const walking = walk(root, EVERYTHING, new WorkBudget(Number.POSITIVE_INFINITY));
  return SlicedTask.finish(SlicedTask.start(walking));
}

function keysOf(tree: V2Tree): JsonNode {
  const converted = new Map<V2Entry | undefined, JsonNode>();
  for (const entry of entriesOf(tree)) {
    const { key, value, createdIndex, modifiedIndex, expiresAtMs, depth } = entry.node;
    const node = {
      ...plainNode(depth === 0 ? "/1" : `/1${text(key)}`, value && text(value)),
      CreatedIndex: createdIndex,
      ModifiedIndex: modifiedIndex,
      ExpireTime: expiresAtMs === 0 ? NEVER : new Date(expiresAtMs).toISOString(),
    };
    const siblings = converted.get(entry.parent)?.Children;
    if (siblings) siblings[text(entry.name)] = node;
    converted.set(entry, node);
  }
  return converted.get(tree.root) as JsonNode;
}

function addFile(root: JsonNode, path: string, value: string): void {
  const names = path.split("/").slice(1);
  let parent = root;
  for (const [position, name] of names.entries()) {
    const children = parent.Children as Record<string, JsonNode>;
    const own = `/${names.slice(0, position + 1).join("/")}`;
    parent = children[name] ??= plainNode(own, own === path ? value : undefined);
  }
}

function plainNode(path: string, value: string | undefined): JsonNode {
  return {
    Path: path,
    CreatedIndex: 0,
    ModifiedIndex: 0,
    ExpireTime: NEVER,
    Value: value ?? "",
    // Use an object without a prototype, so that a child can be named "__proto__".
    Children: value === undefined ? (Object.create(null) as Record<string, JsonNode>) : null,
  };
}

function text(bytes: Key): string {
  return Buffer.from(bytes, "latin1").toString();
}
