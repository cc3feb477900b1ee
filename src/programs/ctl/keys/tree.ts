/** Prints keys as a tree. Directories at the depth limit show only their key count. */
import { humanBytes, plural } from "#base";
import { endOf, type KeyReader, Level, type LevelEntry } from "#key-view";

export interface TreeOptions {
  readonly separator: Buffer;
  /** The number of levels to expand. */
  readonly depth: number;
  /** The maximum number of entries to print. */
  readonly linesMax: number;
  /**
   * Returns the total size of the keys and values in [from, to). If undefined, sizes are not shown.
   */
  readonly bytesOf: ((from: Buffer, to: Buffer) => Promise<number>) | undefined;
}

/** Prints the tree under `path` line by line, so that a large tree is never held in memory. */
export async function writeTree(
  reader: KeyReader,
  path: Buffer,
  options: TreeOptions,
  write: (line: string) => void,
): Promise<void> {
  const tree = new TreeWriter(reader, options, write);
  const name = path.length === 0 ? "(all keys)" : path.toString();
  write(`${name}${await tree.note(path)}`);
  const isWhole = await tree.level(path, "", options.depth);
  if (!isWhole)
    write(`... more than ${options.linesMax} lines: give a prefix, or a smaller --depth`);
}

class TreeWriter {
  readonly #reader: KeyReader;
  readonly #options: TreeOptions;
  readonly #write: (line: string) => void;
  #lines = 0;

  constructor(reader: KeyReader, options: TreeOptions, write: (line: string) => void) {
    this.#reader = reader;
    this.#options = options;
    this.#write = write;
  }

  /** Prints one directory. Resolves to false if the line limit was reached. */
  async level(path: Buffer, indent: string, depth: number): Promise<boolean> {
    if (depth === 0) return true;
    const level = new Level(this.#reader, this.#options.separator, path);
    let held: LevelEntry | undefined;
    // Print each entry one step late, because a directory's last entry is drawn differently.
    while (!level.isOver) {
      for (const entry of await level.more()) {
        if (held !== undefined && !(await this.#entry(held, indent, depth, false))) return false;
        held = entry;
      }
    }
    return held === undefined || (await this.#entry(held, indent, depth, true));
  }

  async #entry(
    entry: LevelEntry,
    indent: string,
    depth: number,
    isLast: boolean,
  ): Promise<boolean> {
    if (this.#lines >= this.#options.linesMax) return false;
    this.#lines += 1;
    const note = entry.isDirectory ? await this.note(entry.path) : await this.#size(entry.path);
    this.#write(`${indent}${isLast ? "└── " : "├── "}${entry.name}${note}`);
    if (!entry.isDirectory) return true;
    return await this.level(entry.path, `${indent}${isLast ? "    " : "│   "}`, depth - 1);
  }

  /** Formats a summary such as ` 12 keys, 3.4 kB`. */
  async note(path: Buffer): Promise<string> {
    const to = endOf(path);
    const count = await this.#reader.count(path, to);
    const bytes = await this.#options.bytesOf?.(path, to);
    const size = bytes === undefined ? "" : `, ${humanBytes(bytes)}`;
    return `  ${plural(count, "key")}${size}`;
  }

  async #size(key: Buffer): Promise<string> {
    const bytes = await this.#options.bytesOf?.(key, Buffer.concat([key, Buffer.of(0)]));
    return bytes === undefined ? "" : `  ${humanBytes(bytes)}`;
  }
}
