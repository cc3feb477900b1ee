/** The v2 tree in memory, with its nodes ordered by expiry. */
import { assert, Heap, type Key, MalformedError } from "#base";
import { type RowSource, readNodes } from "./rows.ts";
import type { V2Node } from "./types.ts";

/** What a node costs in memory in addition to its key and value. */
const NODE_OVERHEAD_BYTES = 256;

export interface V2Entry {
  node: V2Node;
  readonly name: Key;
  readonly parent: V2Entry | undefined;
  /** A directory's children by name. Undefined for a file. */
  readonly children: Map<Key, V2Entry> | undefined;
  heapPosition: number;
}

export class V2Tree {
  readonly root: V2Entry = {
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
  /**
   * The nodes that have a TTL, earliest expiry first. Ties are broken deterministically, so the
   * order is the same whether the tree was loaded from disk or built by applying entries.
   */
  readonly #expiry = new Heap<V2Entry>({
    before: ({ node: a }, { node: b }) =>
      (a.expiresAtMs - b.expiresAtMs || a.createdIndex - b.createdIndex || a.depth - b.depth) < 0,
    positionOf: (entry) => entry.heapPosition,
    place: (entry, position) => {
      entry.heapPosition = position;
    },
  });

  /** Builds the tree from its stored rows. Throws MalformedError if they do not form a tree. */
  static load(rows: RowSource): V2Tree {
    const tree = new V2Tree();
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

  get nextToExpire(): V2Entry | undefined {
    return this.#expiry.peek();
  }

  add(parent: V2Entry, name: Key, fields: Omit<V2Node, "key" | "depth">): V2Entry {
    assert(parent.children?.has(name) === false, "v2: a new node needs a free name in a directory");
    const { value, createdIndex, modifiedIndex, expiresAtMs } = fields;
    const key = childKey(parent, name);
    const depth = parent.node.depth + 1;
    const node = { key, value, createdIndex, modifiedIndex, expiresAtMs, depth };
    const children = value === undefined ? new Map<Key, V2Entry>() : undefined;
    const entry = { node, name, parent, children, heapPosition: -1 };
    parent.children.set(name, entry);
    this.#track(entry);
    return entry;
  }

  update(entry: V2Entry, node: V2Node): void {
    this.release(entry);
    entry.node = node;
    this.#track(entry);
  }

  /** Removes the entry from its directory. Call `release` on its descendants first. */
  detach(entry: V2Entry): void {
    const siblings = entry.parent?.children;
    assert(siblings?.get(entry.name) === entry, "v2: a node to remove must be in its directory");
    this.release(entry);
    siblings.delete(entry.name);
    if (this.root.children?.size !== 0) return;
    assert(this.sizeBytes === 0, "v2: an empty tree must have size 0");
    assert(this.#expiry.size === 0, "v2: an empty tree must have nothing to expire");
  }

  /** Drops an entry from the size total and expiry heap before removal. Readers still find it. */
  release(entry: V2Entry): void {
    this.sizeBytes -= sizeOf(entry.node);
    if (entry.heapPosition >= 0) this.#expiry.remove(entry);
  }

  #track(entry: V2Entry): void {
    this.sizeBytes += sizeOf(entry.node);
    if (entry.node.expiresAtMs !== 0) this.#expiry.push(entry);
  }
}

function sizeOf({ key, value }: V2Node): number {
  return NODE_OVERHEAD_BYTES + key.length + (value?.length ?? 0);
}

export function childKey({ node }: V2Entry, name: Key): Key {
  return node.depth === 0 ? `/${name}` : `${node.key}/${name}`;
}
