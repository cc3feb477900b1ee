/** Keyboard commands of `holdfast dev`: one letter, then the number of a member or a site. */

export type KeyCommand =
  | { readonly kind: "member"; readonly verb: Verb; readonly member: number }
  | { readonly kind: "cut"; readonly site: number }
  | { readonly kind: "killLeader" }
  | { readonly kind: "stop" };

export type Verb = "kill" | "freeze" | "start";

export const KEYS_HELP =
  "keys: k1 kill -9 · s1 start · f1 freeze, thaw (1 = m1) · l kill leader · q stop";

/** The help line shown with --sites. Like KEYS_HELP, it must fit in 80 columns. */
export const SITE_KEYS_HELP =
  "keys: c1 cut off, reconnect site1 · k1 kill · s1 start · f1 freeze · q stop";

const VERBS: Readonly<Record<string, Verb | "cut">> = {
  c: "cut",
  k: "kill",
  f: "freeze",
  s: "start",
};
const CTRL_C = "\x03";
const CTRL_D = "\x04";

export class KeyReader {
  #verb: Verb | "cut" | undefined;

  /** The command that is waiting for a number, for display. */
  get pending(): string | undefined {
    return this.#verb;
  }

  /** Handles a key press. Returns the command that it completes, if any. */
  press(key: string): KeyCommand | undefined {
    if (key === CTRL_C || key === CTRL_D || key === "q") return { kind: "stop" };
    const verb = this.#verb;
    this.#verb = VERBS[key];
    if (key === "l") return { kind: "killLeader" };
    if (verb === undefined || !/^[1-9]$/.test(key)) return undefined;
    if (verb === "cut") return { kind: "cut", site: Number(key) };
    return { kind: "member", verb, member: Number(key) };
  }
}
