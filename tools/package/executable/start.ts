/**
 * Runs first in a single executable, and in each of its threads. It does the job of bin/holdfast,
 * and loads the program from the executable's assets. No code is read from the file system.
 */
import { isBuiltin } from "node:module";
import { basename } from "node:path";
import { getAsset } from "node:sea";
import { isMainThread } from "node:worker_threads";
import type Koffi from "koffi";
import { loadAddon, repairStandardStreams } from "./addons.ts";

export interface Settings {
  /** The subcommand that this executable is. The server has none. */
  readonly verb: string | undefined;
  /** Defaults for environment variables. */
  readonly environment: Readonly<Record<string, string>>;
  /** The asset for each package. */
  readonly packages: Readonly<Record<string, string>>;
}

/** A parameter of mallopt(3). */
const M_ARENA_MAX = -8;

type Require = (id: string) => unknown;

const { loaderOf } = require("../../build/program/loader.cjs") as {
  loaderOf: (read: (path: string) => Buffer, requireOther: Require) => Require;
};
const settings = JSON.parse(getAsset("settings.json", "utf8")) as Settings;
const load = loaderOf((path) => Buffer.from(getAsset(basename(path))), requireOther);

function requireOther(id: string): unknown {
  if (isBuiltin(id)) return process.getBuiltinModule(id);
  if (id.startsWith("addon:")) return loadAddon(id.slice("addon:".length));
  if (id === "../../package.json") return JSON.parse(getAsset("package.json", "utf8"));
  const file = settings.packages[id];
  if (file === undefined) throw new Error(`${process.execPath} does not contain the module ${id}`);
  return load(`./${file}`);
}

/** libuv reads its variable when it first uses its pool, but libc has already read its own. */
function applyDefaults(): void {
  const unset = Object.entries(settings.environment).filter(([name]) => !process.env[name]);
  Object.assign(process.env, Object.fromEntries(unset));
  const koffi = requireOther("koffi") as typeof Koffi;
  const mallopt = koffi.load(null).func("int mallopt(int, int)");
  mallopt(M_ARENA_MAX, Number(process.env["MALLOC_ARENA_MAX"]) || 1);
}

function runMain(): void {
  const { verb } = settings;
  const words = process.argv.slice(2);
  repairStandardStreams();
  // The tools are too brief to need the tuning.
  if (verb === undefined) applyDefaults();
  if (verb !== undefined) process.argv.splice(2, 0, verb);
  else if (words[0] === "agent") {
    process.env["HOLDFAST_LAUNCHER"] = process.argv0.includes("/")
      ? process.argv0
      : process.execPath;
  } else if (words[0] === "guard") {
    console.error("holdfast: this executable has no guard; install Holdfast's own package for it");
    process.exit(1);
  }
  process.env["HOLDFAST_PROCESS_NAME"] = basename(process.argv0);
  load("./main.code.js");
}

if (isMainThread) runMain();
else load(`./${process.argv.at(-1)}.code.js`);
