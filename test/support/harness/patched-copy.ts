/**
 * Patched copies of the sources, for mutants and failpoints. The real sources contain no hooks, so
 * none can be enabled in production.
 */
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT } from "./process.ts";

export interface Patch {
  /** From the root of the repository. */
  readonly file: string;
  /** The text to replace, which must occur exactly once. */
  readonly search: string;
  readonly replace: string;
}

/** A temporary copy of the sources and tests. `dispose` deletes it. */
export class Copy {
  readonly root = mkdtempSync(join(tmpdir(), "holdfast-patched-"));

  /** `from`: the root of the repository to copy. */
  constructor(from = ROOT) {
    for (const part of ["src", "test", "package.json", "tsconfig.json"]) {
      cpSync(join(from, part), join(this.root, part), { recursive: true });
    }
    symlinkSync(join(from, "node_modules"), join(this.root, "node_modules"));
  }

  /** Applies the patches; `restore` undoes them. Throws if `patched` does. */
  apply(patches: readonly Patch[]): { restore(): void } {
    const before = new Map<string, string>();
    for (const patch of patches) {
      const path = join(this.root, patch.file);
      const text = readFileSync(path, "utf8");
      if (!before.has(path)) before.set(path, text);
      writeFileSync(path, patched(text, patch));
    }
    return {
      restore: () => {
        for (const [path, text] of before) writeFileSync(path, text);
      },
    };
  }

  dispose(): void {
    rmSync(this.root, { recursive: true, force: true });
  }
}

/** Throws unless `search` occurs exactly once. */
export function patched(text: string, { file, search, replace }: Patch): string {
  const parts = text.split(search);
  if (parts.length !== 2) {
    throw new Error(`${file} has ${parts.length - 1} places with ${JSON.stringify(search)}, not 1`);
  }
  return parts.join(replace);
}
