/** The v2 tree in memory, with its nodes ordered by expiry. */
import { assert, Heap, type Key, MalformedError } from "#base";
import { type RowSource, readNodes } from "./rows.ts";
import type { V2Node } from "./types.ts";

/** What a node costs in memory beside its key and value. */
const NODE_OVERHEAD_BYTES = 256;

export interface Entry {
  node: V2Node;
  readonly name: Key;
  readonly parent: Entry | undefined;
  /** Undefined for a file. */
  readonly children: Map<Key, Entry> | undefined;
  heapPosition: number;
}

export class Tree {
  readonly root: Entry = {
    node: {
      key: "/",
      value: undefined,
      createdIndex: 0,
      modifiedIndex: 0,
      expiresAtMs: 0,
      depth: 0,
    },
    name: "",
    parent: undefined,
    children: new Map(),
    heapPosition: -1,
  };
  sizeBytes = 0;
  /** A total order, so that nodes expire in the same order whether the tree was loaded or built. */
  readonly #expiry = new Heap<Entry>({
    before: ({ node: a }, { node: b }) =>
      (a.expiresAtMs - b.expiresAtMs || a.createdIndex - b.createdIndex || a.depth - b.depth) < 0,
    positionOf: (entry) => entry.heapPosition,
    place: (entry, position) => {
      entry.heapPosition = position;
    },
  });

  /** Throws MalformedError if the rows do not form a tree. */
  static load(rows: RowSource): Tree {
    const tree = new Tree();
    const directories = new Map([["0 0", tree.root]]);
    for (const { name, parentCreatedIndex, ...fields } of readNodes(rows)) {
      const parent = directories.get(`${parentCreatedIndex} ${fields.depth - 1}`);
      if (parent === undefined || parent.children?.has(name) === true) {
        throw new MalformedError(`v2 node ${fields.createdIndex} does not fit into the tree`, 0);
      }
      const entry = tree.add(parent, name, fields);
      if (fields.value === undefined)
        directories.set(`${fields.createdIndex} ${fields.depth}`, entry);
    }
    return tree;
  }

  get nextToExpire(): Entry | undefined {
    return this.#expiry.peek();
  }

  add(parent: Entry, name: Key, fields: Omit<V2Node, "key" | "depth">): Entry {
    assert(parent.children?.has(name) === false, "v2: a new node needs a free name in a directory");
    const { value, createdIndex, modifiedIndex, expiresAtMs } = fields;
    const key = childKey(parent, name);
    const depth = parent.node.depth + 1;
    const node = { key, value, createdIndex, modifiedIndex, expiresAtMs, depth };
    const children = value === undefined ? new Map<Key, Entry>() : undefined;
    const entry = { node, name, parent, children, heapPosition: -1 };
    parent.children.set(name, entry);
    this.#track(entry);
    return entry;
  }

  update(entry: Entry, node: V2Node): void {
    this.release(entry);
    entry.node = node;
    this.#track(entry);
  }

  /** Removes the entry from its directory. Call `release` on its descendants first. */
  detach(entry: Entry): void {
    const siblings = entry.parent?.children;
    assert(siblings?.get(entry.name) === entry, "v2: a node to remove must be in its directory");
    this.release(entry);
    siblings.delete(entry.name);
    if (this.root.children?.size !== 0) return;
    assert(this.sizeBytes === 0, "v2: an empty tree must have size 0");
    assert(this.#expiry.size === 0, "v2: an empty tree must have nothing to expire");
  }

  /** Drops an entry from the size total and expiry heap before removal. Readers still find it. */
  release(entry: Entry): void {
    this.sizeBytes -= sizeOf(entry.node);
    if (entry.heapPosition >= 0) this.#expiry.remove(entry);
  }

  #track(entry: Entry): void {
    this.sizeBytes += sizeOf(entry.node);
    if (entry.node.expiresAtMs !== 0) this.#expiry.push(entry);
  }
}

function sizeOf({ key, value }: V2Node): number {
  return NODE_OVERHEAD_BYTES + key.length + (value?.length ?? 0);
}

export function childKey({ node }: Entry, name: Key): Key {
  return node.depth === 0 ? `/${name}` : `${node.key}/${name}`;
}
