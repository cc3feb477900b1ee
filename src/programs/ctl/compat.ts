/**
 * Selects which etcdctl to emulate. A bare `--compat` selects the v2 API, like ETCDCTL_API=2.
 * `--compat=3.2` or ETCDCTL_COMPAT selects that version's output and, up to 3.3, the v2 API unless
 * ETCDCTL_API=3 is set.
 */
import { badArgs, CliExit, type CliIo, Exit } from "#cli";
import { MINOR_VERSION_DEFAULT } from "#host/etcd-version";

type Io = Pick<CliIo, "env" | "stderr">;

/** The minor version of etcdctl that is emulated by default. */
export const DEFAULT_MINOR: number = MINOR_VERSION_DEFAULT;
const NEWEST_MINOR = 8;
/** The last minor version of etcdctl that defaulted to the v2 API. */
const LAST_MINOR_OF_V2 = 3;

export interface Compat {
  /** The minor version of etcdctl to emulate: Y in 3.Y. */
  readonly minor: number;
  /** Whether the v2 API was requested. A v2-only command also selects it, in run.ts. */
  readonly isV2: boolean;
  /** The command line without `--compat`. */
  readonly words: readonly string[];
}

/**
 * Reads which etcdctl version and API to emulate. Throws CliError for an unknown version, and
 * CliExit for an unknown API.
 */
export function readCompat(given: readonly string[], io: Io): Compat {
  const dash = given.indexOf("--");
  const before = dash === -1 ? given : given.slice(0, dash);
  const words: string[] = [];
  let wanted = io.env["ETCDCTL_COMPAT"] ?? "";
  let isBare = false;
  for (let at = 0; at < before.length; at += 1) {
    const word = before[at] as string;
    const next = before[at + 1] ?? "";
    if (word.startsWith("--compat=")) wanted = word.slice("--compat=".length);
    else if (word !== "--compat") words.push(word);
    else if (/^\d+\.\d+$/.test(next)) {
      wanted = next;
      at += 1;
    } else isBare = true;
  }
  const minor = minorOf(wanted);
  const isV2 = isBare || apiOf(minor, io) === "2";
  return { minor, isV2, words: dash === -1 ? words : [...words, ...given.slice(dash)] };
}

function minorOf(text: string): number {
  if (text === "") return DEFAULT_MINOR;
  const minor = Number(/^3\.(\d)$/.exec(text)?.[1] ?? -1);
  if (minor >= 0 && minor <= NEWEST_MINOR) return minor;
  throw badArgs(`invalid --compat ${text}: expected 3.0 to 3.${NEWEST_MINOR}`);
}

function apiOf(minor: number, io: Io): string {
  const api = io.env["ETCDCTL_API"] ?? "";
  if (api === "") return minor <= LAST_MINOR_OF_V2 ? "2" : "3";
  if (api === "2" || api === "3") return api;
  io.stderr(`unsupported API version ${api}\n`);
  throw new CliExit(Exit.ERROR);
}
