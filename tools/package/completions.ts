/**
 * Shell completion for the `holdfast` command, joined from the scripts of `ctl` and `utl`. Their
 * registrations for etcdctl and etcdutl are left out: etcd's own packages may provide those.
 */
import { join } from "node:path";
import { VERBS } from "#cli";
import { output, ROOT } from "./command.ts";

const VERB_LIST = [...VERBS].join(" ");
const COMPLETED = ["ctl", "utl"];

function scriptOf(verb: string, shell: string): string {
  return output(join(ROOT, "bin", "holdfast"), [verb, "completion", shell]);
}

function functionsOf(shell: string): string {
  return COMPLETED.map((verb) => scriptOf(verb, shell))
    .join("")
    .replaceAll(/^(#.*|compdef .*|complete .* etcd[cu]tl)\n/gm, "");
}

export function bashCompletion(): string {
  return functionsOf("bash");
}

/** The file that zsh autoloads as `_holdfast`. It redefines that function, then calls it. */
export function zshCompletion(): string {
  return `#compdef holdfast\n${functionsOf("zsh")}_holdfast\n`;
}

export function fishCompletion(): string {
  const scripts = COMPLETED.map((verb) =>
    scriptOf(verb, "fish")
      .replace(/^#.*\n/, "")
      .replace("(commandline -opc)[2..-1]", "(commandline -opc)[3..-1]")
      .replaceAll(`__etcd${verb}_at`, `__holdfast_${verb}_at`)
      .replaceAll(`complete -c etcd${verb}`, `complete -c holdfast -n '__holdfast_verb ${verb}'`),
  );
  return `function __holdfast_verb
    set -l words (commandline -opc)
    test "$words[2]" = "$argv[1]"
end
complete -c holdfast -f -n '__holdfast_verb ""' -a '${VERB_LIST}'
${scripts.join("")}`;
}
