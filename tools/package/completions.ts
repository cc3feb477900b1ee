/**
 * Shell completion for the `holdfast` command, joined from the scripts of `ctl` and `utl`. Their
 * registrations for etcdctl and etcdutl are left out: etcd's own packages may provide those.
 */
import { join } from "node:path";
import { VERBS } from "../../src/programs/server/config/command-line.ts";
import { output, ROOT } from "./command.ts";

const VERB_LIST = [...VERBS].join(" ");
const COMPLETED = ["ctl", "utl"];

function scriptOf(verb: string, shell: string): string {
  return output(join(ROOT, "bin", "holdfast"), [verb, "completion", shell]);
}

function functionsOf(shell: string): string {
  return COMPLETED.map((verb) => scriptOf(verb, shell))
    .join("")
    .replaceAll(/^(#|complete |compdef ).*\n/gm, "")
    .replaceAll(/\b_etcd(?=[cu]tl)/g, "_holdfast_");
}

export function bashCompletion(): string {
  return `${functionsOf("bash")}
_holdfast() {
  if [ "$COMP_CWORD" = 1 ]; then
    COMPREPLY=($(compgen -W "${VERB_LIST}" -- "\${COMP_WORDS[1]}"))
    return
  fi
  case \${COMP_WORDS[1]} in ${COMPLETED.join(" | ")}) "_holdfast_\${COMP_WORDS[1]}" ;; esac
}
complete -o bashdefault -o default -F _holdfast holdfast
`;
}

/** The body of an autoloaded function. */
export function zshCompletion(): string {
  return `#compdef holdfast
${functionsOf("zsh")}
if (( CURRENT == 2 )); then compadd ${VERB_LIST}; return; fi
case \${words[2]} in
  ${COMPLETED.join(" | ")}) "_holdfast_\${words[2]}" ;;
  *) _files ;;
esac
`;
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
