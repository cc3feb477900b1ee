/**
 * Reproduces etcd's permission check for a range whose end is not after its key.
 *
 * Such a range holds no keys, but the check can reject a whole transaction at apply, so the members
 * of a mixed cluster must agree on it. etcd 3.7 searches a red-black tree of the permissions for a
 * permission that covers the key, and its search skips subtrees when the range is inverted. The
 * result depends on the shape of the tree, so the same tree is built here, by textbook insertion.
 */
import type { Key } from "#base";

/** The key range [start, end). */
export interface Interval {
  readonly start: Key;
  readonly end: Key;
}

type Side = "left" | "right";

interface Node extends Interval {
  left?: Node | undefined;
  right?: Node | undefined;
  isRed: boolean;
}

const OTHER = { left: "right", right: "left" } as const;

export class PermissionTree {
  readonly #root: Node | undefined;

  /** `permissions` must be in etcd's order: by the user's role list, then by each role's list. */
  constructor(permissions: readonly Interval[]) {
    let root: Node | undefined;
    for (const permission of permissions) {
      root = insert(root, permission);
      root.isRed = false;
    }
    this.#root = root;
  }

  /** Whether etcd would allow access to this empty or inverted range. Requires `end <= key`. */
  grantsEmptyRange(key: Key, end: Key): boolean {
    const search = (node: Node | undefined): boolean => {
      if (node === undefined) return false;
      if (key < node.start) return search(node.left);
      if (key < node.end) return true;
      return node.start < end && (search(node.left) || search(node.right));
    };
    return search(this.#root);
  }
}

/** Inserts an interval into the red-black subtree, and returns the subtree's new root. */
function insert(node: Node | undefined, added: Interval): Node {
  if (node === undefined) return { ...added, isRed: true };
  const isBefore = added.start === node.start ? added.end < node.end : added.start < node.start;
  const side = isBefore ? "left" : "right";
  let child = insert(node[side], added);
  node[side] = child;
  const isInnerRed = child[OTHER[side]]?.isRed === true;
  if (!child.isRed || !(isInnerRed || child[side]?.isRed === true)) return node;
  const uncle = node[OTHER[side]];
  node.isRed = true;
  if (uncle?.isRed === true) {
    uncle.isRed = false;
    child.isRed = false;
    return node;
  }
  if (isInnerRed) child = rotate(child, OTHER[side]);
  child.isRed = false;
  node[side] = child;
  return rotate(node, side);
}

/** A rotation: the child on `side` becomes the root of the subtree. */
function rotate(node: Node, side: Side): Node {
  const child = node[side] as Node;
  node[side] = child[OTHER[side]];
  child[OTHER[side]] = node;
  return child;
}
