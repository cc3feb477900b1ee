/**
 * The repository rules that neither the compiler, the linter nor the formatter knows: layers and
 * entry points, who may use Node.js directly, one module for each dependency, and no dead files.
 *
 * Every rule is a function of a `Tree`, so that its test can show it a small tree that breaks it.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import {
  ENTRY_POINTS,
  FILE_LINES_MAX,
  FOLDERS,
  GROUPS,
  HOST_USERS,
  LARGE_FILE_LINES_MAX,
  LARGE_FILES,
  LINE_COLUMNS_MAX,
  MODULES,
  SHARED_PACKAGES,
  SUITES,
  UNTESTED,
} from "./layers.ts";
import { OLD_NAMES, RETIRED_NAMES, RETIRED_WORDS } from "./retired-words.ts";
import { lineAt, parseSource, resolveImport } from "./source.ts";
import type { SourceFile } from "./source.ts";

export interface Tree {
  readonly files: ReadonlyMap<string, SourceFile>;
  /** Names in package.json's "dependencies". */
  readonly dependencies: readonly string[];
  /** package.json's "imports": the entry points of the modules. */
  readonly entryPoints: Readonly<Record<string, string>>;
}

export interface Finding {
  readonly rule: string;
  readonly path: string;
  readonly line: number;
  readonly message: string;
}

const MAIN = "src/main.ts";

export type Rule = (tree: Tree) => Finding[];

export function makeTree(
  texts: Readonly<Record<string, string>>,
  dependencies: readonly string[] = [],
  entryPoints: Tree["entryPoints"] = {},
): Tree {
  const files = new Map<string, SourceFile>();
  for (const [path, text] of Object.entries(texts)) files.set(path, parseSource(path, text));
  return { files, dependencies, entryPoints };
}

/** The TypeScript files of src/, test/, bench/ and tools/, without generated ones. */
export function readTree(root: string): Tree {
  const texts: Record<string, string> = {};
  const walk = (directory: string): void => {
    for (const entry of readdirSync(join(root, directory), { withFileTypes: true })) {
      const path = `${directory}/${entry.name}`;
      if (path === "test/process/contract/gen" || entry.name === "node_modules") continue;
      if (entry.isDirectory()) walk(path);
      else if (/\.(ts|mts|mjs)$/.test(path)) texts[path] = readFileSync(join(root, path), "utf8");
    }
  };
  for (const directory of ["src", "test", "bench", "tools"]) walk(directory);
  const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
    dependencies: Record<string, string>;
    imports: Record<string, string>;
  };
  return makeTree(texts, Object.keys(manifest.dependencies), manifest.imports);
}

/** Tests, measurements, processes that tests start, and everything outside src/. */
export function isTest(path: string): boolean {
  return /\.(test|bench|child)\.ts$/.test(path) || !path.startsWith("src/");
}

/** The module of a path: "wire" for src/protocol/wire/kv.ts; "" for src/main.ts. */
function moduleOf(path: string): string {
  const parts = path.split("/");
  return parts.length > 3 ? (parts[2] ?? "") : "";
}

/** The file that an import names; undefined for a package or a Node.js module. */
function targetOf(tree: Tree, from: string, specifier: string): string | undefined {
  if (specifier.startsWith(".")) return resolveImport(from, specifier);
  return tree.entryPoints[specifier]?.slice("./".length);
}

function productFiles(tree: Tree): SourceFile[] {
  return [...tree.files.values()].filter((file) => !isTest(file.path));
}

/** Why the module of file `from` must not import that of file `to`; undefined if it may. */
function refusal(from: string, to: string): string | undefined {
  const [, group = "", module = ""] = from.split("/");
  const [, toGroup = "", toModule = ""] = to.split("/");
  const { uses = [], never = [], only } = MODULES[module] ?? {};
  const isIn = (list: readonly string[]): boolean =>
    list.includes(toModule) || list.includes(toGroup);
  if (!GROUPS.includes(group)) return `${group}/ is not a group in tools/lint/layers.ts`;
  if (moduleOf(to) === "") return "the files of src/ itself are above every module";
  if (group === toGroup)
    return isIn(uses) ? undefined : `${module}/ does not list ${toModule}/ in tools/lint/layers.ts`;
  if (GROUPS.indexOf(toGroup) > GROUPS.indexOf(group))
    return `${group}/ must not import ${toGroup}/, which is above it`;
  if (toModule === "host" && !HOST_USERS.includes(group) && !HOST_USERS.includes(module))
    return "use host/ through io/";
  if (only !== undefined && !isIn(only)) return `${module}/ may import only ${only.join(", ")}`;
  return isIn(never) ? `${module}/ must never import ${toModule}/` : undefined;
}

/** Imports between modules go downwards, and name an entry point of package.json. */
export const layers: Rule = (tree) => {
  const findings: Finding[] = [];
  for (const { path, imports } of productFiles(tree)) {
    for (const { specifier, line } of imports) {
      const target = targetOf(tree, path, specifier);
      const add = (message: string | undefined): void => {
        if (message !== undefined) findings.push({ rule: "layers", path, line, message });
      };
      if (target === undefined || target.endsWith(".json")) continue;
      if (!target.startsWith("src/")) add(`imports ${target} from outside src/`);
      else if (moduleOf(target) !== moduleOf(path)) {
        if (specifier.startsWith(".")) add(`imports ${target} by path; use a "#" entry point`);
        if (moduleOf(path) !== "") add(refusal(path, target));
      }
    }
  }
  return findings;
};

/** The folder of a file inside its module, and its place in `order`; -1 if it has none. */
function folderOf(path: string, order: readonly string[]): { name: string; rank: number } {
  const name = path.split("/").slice(3, -1).join("/") || ".";
  const listed = order.includes(name) ? name : name.replace(/[^/]+$/, "*");
  return { name, rank: order.indexOf(listed) };
}

/** Inside the modules that `FOLDERS` lists, imports go downwards too. */
export const folders: Rule = (tree) =>
  productFiles(tree).flatMap(({ path, imports }) => {
    const order = FOLDERS[moduleOf(path)];
    if (order === undefined || path.split("/")[3] === "index.ts") return [];
    const own = folderOf(path, order);
    const finding = (line: number, message: string) => [{ rule: "folders", path, line, message }];
    if (own.rank < 0) return finding(1, `${own.name}/ is not in FOLDERS in tools/lint/layers.ts`);
    return imports.flatMap(({ specifier, line }) => {
      const target = targetOf(tree, path, specifier);
      if (target === undefined || moduleOf(target) !== moduleOf(path)) return [];
      const { name, rank } = folderOf(target, order);
      if (name === own.name || rank < own.rank) return [];
      return finding(line, `${own.name}/ must not import ${name}/, which is not below it`);
    });
  });

/** No source file imports itself, directly or not. A cycle of type imports is one too. */
export const cycles: Rule = (tree) => {
  const findings: Finding[] = [];
  const state = new Map<string, "open" | "done">();
  const trail: string[] = [];
  const visit = (path: string): void => {
    state.set(path, "open");
    trail.push(path);
    for (const { specifier, line } of tree.files.get(path)?.imports ?? []) {
      const target = targetOf(tree, path, specifier);
      if (target === undefined || !tree.files.has(target)) continue;
      if (state.get(target) === "open") {
        const loop = [...trail.slice(trail.indexOf(target)), target];
        findings.push({ rule: "cycle", path, line, message: loop.join(" -> ") });
      } else if (state.get(target) === undefined) visit(target);
    }
    trail.pop();
    state.set(path, "done");
  };
  for (const file of productFiles(tree)) if (!state.has(file.path)) visit(file.path);
  return findings;
};

function packageName(specifier: string): string {
  const parts = specifier.split("/");
  return specifier.startsWith("@") ? parts.slice(0, 2).join("/") : (parts[0] ?? "");
}

/** Each npm package is declared, used, and imported by one module only, unless listed as shared. */
export const dependencies: Rule = (tree) => {
  const findings: Finding[] = [];
  const owners = new Map<string, string>();
  for (const file of productFiles(tree)) {
    for (const { specifier, line } of file.imports) {
      if (/^(\.|#|node:)/.test(specifier)) continue;
      const name = packageName(specifier);
      const module = moduleOf(file.path);
      const add = (message: string): void => {
        findings.push({ rule: "dependency", path: file.path, line, message });
      };
      if (!tree.dependencies.includes(name)) add(`${name} is not in package.json's dependencies`);
      const owner = owners.get(name) ?? module;
      owners.set(name, owner);
      if (SHARED_PACKAGES[name]?.includes(module) === true) continue;
      if (owner !== module) add(`${name} belongs to ${owner}/ alone`);
    }
  }
  for (const name of tree.dependencies) {
    if (owners.has(name)) continue;
    const message = `${name} is imported by no module`;
    findings.push({ rule: "dependency", path: "package.json", line: 1, message });
  }
  return findings;
};

/** Only the modules that the layer table marks import Node.js modules. */
export const nodeModules: Rule = (tree) =>
  productFiles(tree).flatMap((file) =>
    file.imports
      .filter(({ specifier }) => specifier.startsWith("node:"))
      // A checksum is a pure function, so the core may use it.
      .filter(() => file.path !== "src/foundation/base/crc32c.ts")
      .filter(() => file.path !== MAIN && MODULES[moduleOf(file.path)]?.usesNode !== true)
      .map(({ specifier, line }) => ({
        rule: "node modules",
        path: file.path,
        line,
        message: `${specifier} belongs behind an io/ interface`,
      })),
  );

/** Every thread is a SupervisedThread, and so has one protocol and detects hangs. */
export const workers: Rule = (tree) =>
  productFiles(tree)
    .filter(({ path }) => !path.startsWith("src/foundation/thread/"))
    .flatMap((file) =>
      matches(file, "worker", [/\bnew\s+(?:\w+\.)?Worker\b/g], () => "use SupervisedThread"),
    );

const WORLD = [
  /\bDate\.now\b/g,
  /\bnew Date\(\s*\)/g,
  /\bMath\.random\b/g,
  /\bsetTimeout\b/g,
  /\bsetInterval\b/g,
  /\bsetImmediate\b/g,
  /\bperformance\.now\b/g,
  /(?<![.\w])process\./g,
  /(?<![.\w])console\./g,
];

/** Clock, randomness, timers, process and console are injected, so that tests can control them. */
export const world: Rule = (tree) =>
  productFiles(tree)
    .filter((file) => file.path !== MAIN && MODULES[moduleOf(file.path)]?.touchesWorld !== true)
    .flatMap((file) =>
      matches(file, "world", WORLD, (text) => `${text} belongs behind an io/ interface`),
    );

function matches(
  file: SourceFile,
  rule: string,
  patterns: readonly RegExp[],
  message: (text: string) => string,
  text: string = file.code,
): Finding[] {
  return patterns.flatMap((pattern) =>
    [...text.matchAll(pattern)].map((match) => ({
      rule,
      path: file.path,
      line: lineAt(text, match.index),
      message: message(match[0].trim()),
    })),
  );
}

const BANNED_CODE = [
  /(?<![.\w])(?:const\s+)?enum\s+\w+\s*\{/g,
  /\bexport\s+default\b/g,
  /\bas\s+any\b/g,
  /\.only\s*\(|\bonly: true\b/g,
  /\bdebugger\b/g,
];
/** To-do markers, each split in two so that this file does not match its own rule. */
const BANNED_TEXT = [new RegExp(`\\b(?:FIX${"ME"}|TO${"DO"}|XX${"X"})\\b`, "g")];

/** Words that do not belong in a finished tree. */
export const bans: Rule = (tree) =>
  [...tree.files.values()].flatMap((file) => [
    ...matches(file, "ban", BANNED_CODE, (text) => `"${text}" is not used here`),
    ...matches(file, "ban", BANNED_TEXT, (text) => `"${text}": do it or say why not`, file.text),
  ]);

const SILENT_SKIPS = [
  /\bif \(!?(?:IS_LONG|hasEtcd\(\))\)/g,
  // A list of names, or a reason other than SKIP_UNLESS_LONG.
  /\bIS_LONG(?=\s+(?:\? \(?\[\s*|\? [^;\n]* : |&& )")/g,
];
const MAY_NAME_SKIPS = /^(test\/support\/harness\/long-suite|tools\/lint\/tidy\.test)\.ts$/;

/** A test, or a part of one, that is left out is reported as skipped. */
export const skips: Rule = (tree) =>
  [...tree.files.values()]
    .filter(({ path }) => isTest(path) && !MAY_NAME_SKIPS.test(path))
    .flatMap((file) => {
      const message = (): string => "use a skip option, such as SKIP_UNLESS_LONG";
      return matches(file, "skip", SILENT_SKIPS, message, file.uncommented);
    });

/** Exempts a retired word after a quote or slash, where it is an old public or stored name. */
const NOT_AN_OLD_NAME = '(?<!["`/])';
const LISTS_RETIRED_WORDS = /^tools\/lint\/(retired-words|tidy\.test)\.ts$/;

/** Refuses the words in retired-words.ts, so that each concept has one standard name. */
export const words: Rule = (tree) =>
  [...tree.files.values()]
    .filter(({ path }) => !LISTS_RETIRED_WORDS.test(path))
    .flatMap((file) => {
      const find = (terms: Readonly<Record<string, string>>, text: string): Finding[] =>
        Object.entries(terms).flatMap(([term, standard]) => {
          if (OLD_NAMES[file.path]?.includes(term) === true) return [];
          const pattern = new RegExp(`${NOT_AN_OLD_NAME}\\b(?:${term})\\b`, "gi");
          return matches(file, "word", [pattern], (word) => `"${word}": say ${standard}`, text);
        });
      const names = file.code.replace(/(?<=[a-z])(?=[A-Z])|_/g, " ");
      const prose = file.text.replace(/\w+/g, (word, at: number) =>
        file.code[at] === " " ? word : " ",
      );
      return [
        ...find({ ...RETIRED_WORDS, ...RETIRED_NAMES }, names),
        ...find(RETIRED_WORDS, prose),
      ];
    });

/** Removes the blanks that replaced literals in a line of `code`. `line` is the original line. */
function withoutGaps(code: string, line: string): string {
  const indent = /^ */.exec(line)?.[0] ?? "";
  return indent + code.trim().replace(/(?<=\S) +(?=\S)/g, " ");
}

/**
 * Limits lines to 100 columns, and files to 800 lines. Literals count only in the product's source,
 * and only if they have a space to break at, so that test titles stay searchable.
 */
export const size: Rule = (tree) => {
  const findings: Finding[] = [];
  for (const file of tree.files.values()) {
    const lines = file.text.split("\n");
    const uncommented = file.uncommented.split("\n");
    const codeLines = file.code.split("\n");
    const isProduct = file.path.startsWith("src/") && !file.path.endsWith(".test.ts");
    lines.forEach((line, i) => {
      const hasComment = uncommented[i]?.trimEnd() !== line.trimEnd();
      const canWrap = isProduct && /["`].* .*["`]/.test(line);
      const measured = hasComment || canWrap ? line : withoutGaps(codeLines[i] ?? "", line);
      if (measured.length <= LINE_COLUMNS_MAX) return;
      const message = `${measured.length} columns, ${LINE_COLUMNS_MAX} at most`;
      findings.push({ rule: "size", path: file.path, line: i + 1, message });
    });
    const limit = LARGE_FILES.includes(file.path) ? LARGE_FILE_LINES_MAX : FILE_LINES_MAX;
    if (lines.length - 1 > limit) {
      const message = `${lines.length - 1} lines, ${limit} at most`;
      findings.push({ rule: "size", path: file.path, line: limit + 1, message });
    }
  }
  return findings;
};

function importersOf(tree: Tree): Map<string, string[]> {
  const importers = new Map<string, string[]>();
  for (const file of tree.files.values()) {
    for (const { specifier } of file.imports) {
      const target = targetOf(tree, file.path, specifier);
      if (target === undefined) continue;
      const list = importers.get(target);
      if (list === undefined) importers.set(target, [file.path]);
      else list.push(file.path);
    }
  }
  return importers;
}

/** Every product file is imported by another one. */
export const dead: Rule = (tree) => {
  const importers = importersOf(tree);
  return productFiles(tree)
    .filter((file) => !ENTRY_POINTS.includes(file.path))
    .filter((file) => (importers.get(file.path) ?? []).every(isTest))
    .map((file) => ({
      rule: "dead file",
      path: file.path,
      line: 1,
      message: "no file of the product imports it",
    }));
};

const HAS_CODE =
  /^\s*(?:export\s+)?(?:(?:async\s+)?function|(?:abstract\s+)?class|const\s+\w+[^=\n]*=\s*(?:async\s*)?\([^)]*\)[^=;]*=>)/m;

/** The files imported, even indirectly, by a test in their folder or in their module's suite. */
function reachedByTests(tree: Tree): Set<string> {
  const reached = new Set<string>();
  const helpersSeen = new Set<string>();
  const visit = (from: SourceFile, mayEnter: (target: string) => boolean): void => {
    for (const { specifier } of from.imports) {
      const target = targetOf(tree, from.path, specifier) ?? "";
      const file = tree.files.get(target);
      const seen = isTest(target) ? helpersSeen : reached;
      if (file === undefined || seen.has(target) || !mayEnter(target)) continue;
      seen.add(target);
      visit(file, mayEnter);
    }
  };
  for (const file of tree.files.values()) {
    if (!file.path.endsWith(".test.ts")) continue;
    helpersSeen.clear();
    const folder = file.path.slice(0, file.path.lastIndexOf("/") + 1);
    visit(file, (target) => {
      const suite = SUITES[moduleOf(target)];
      const isInSuite = suite?.endsWith("/*/")
        ? folder.startsWith(suite.slice(0, -2))
        : folder === suite;
      if (isInSuite || target.startsWith("test/support/fixtures/")) return true;
      return target.startsWith(folder) && !target.endsWith("/index.ts");
    });
  }
  return reached;
}

/**
 * Every file with logic is imported, even indirectly, by a test in its folder or module's suite.
 */
export const tested: Rule = (tree) => {
  const reached = reachedByTests(tree);
  return productFiles(tree)
    .filter((file) => !file.path.endsWith("/index.ts") && UNTESTED[file.path] === undefined)
    .filter((file) => HAS_CODE.test(file.code))
    .filter((file) => {
      const stem = file.path.slice(0, -".ts".length);
      const beside = [".test.ts", ".prop.test.ts", ".fuzz.test.ts"];
      return !reached.has(file.path) && !beside.some((ending) => tree.files.has(stem + ending));
    })
    .map((file) => ({
      rule: "test beside",
      path: file.path,
      line: 1,
      message: "no test in its module reaches it; add one, or list it in tools/lint/layers.ts",
    }));
};

export const RULES: readonly Rule[] = [
  layers,
  folders,
  cycles,
  dependencies,
  nodeModules,
  workers,
  world,
  bans,
  skips,
  words,
  size,
  dead,
  tested,
];

export function show(findings: readonly Finding[]): string {
  return findings.map((f) => `${f.path}:${f.line}: ${f.rule}: ${f.message}`).join("\n");
}
