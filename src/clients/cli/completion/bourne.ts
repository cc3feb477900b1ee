/**
 * Completion scripts for bash and zsh: shared lookup functions, plus a wrapper for each shell.
 *
 * A shell keeps one completion per command, so the scripts for `holdfast ctl` and `holdfast utl`
 * replace each other. Each therefore completes all of `holdfast`, and loads the other on demand.
 */
import { VERBS } from "../verbs.ts";
import {
  type CompletionTable,
  pathFlags,
  knownValues,
  partsOf,
  spellings,
  valueFlags,
} from "./table.ts";

const VERB_LIST = [...VERBS].join(" ");

const BASH_HOLDFAST = `_holdfast() {
  local verb=\${COMP_WORDS[1]}
  COMPREPLY=()
  if [ "$COMP_CWORD" = 1 ]; then COMPREPLY=($(compgen -W "${VERB_LIST}" -- "$verb")); return; fi
  case $verb in ctl | utl) ;; *) return ;; esac
  declare -F "_holdfast_$verb" >/dev/null ||
    eval "$("\${COMP_WORDS[0]}" "$verb" completion bash 2>/dev/null | sed '/^complete /d')"
  if declare -F "_holdfast_$verb" >/dev/null; then "_holdfast_$verb"; fi
}
complete -o bashdefault -o default -F _holdfast holdfast
`;

const ZSH_HOLDFAST = `_holdfast() {
  local verb=\${words[2]}
  if (( CURRENT == 2 )); then compadd ${VERB_LIST}; return; fi
  case $verb in ctl | utl) ;; *) _files; return ;; esac
  (( $+functions[_holdfast_$verb] )) ||
    eval "$("\${words[1]}" $verb completion zsh 2>/dev/null | sed '/^compdef /d')"
  (( $+functions[_holdfast_$verb] )) && _holdfast_$verb
}
compdef _holdfast holdfast
`;

export function bashCompletion(table: CompletionTable): string {
  const prefix = prefixOf(table);
  return `# bash completion for ${table.name}; load it with: source <(${table.name} completion bash)
${functions(table)}
${prefix}() {
  local cur=\${COMP_WORDS[COMP_CWORD]} place= flag= word i first=1
  [ "\${COMP_WORDS[0]##*/}" != holdfast ] || first=2
  COMPREPLY=()
  for ((i = first; i < COMP_CWORD; i++)); do
    word=\${COMP_WORDS[i]}
    if [ -n "$flag" ]; then
      [ "$word" = = ] || flag=
      continue
    fi
    case $word in
      --) return ;;
      -*) if ${prefix}_takes "$word"; then flag=$word; fi ;;
      *) place=$(${prefix}_step "$place" "$word") ;;
    esac
  done
  [ "$cur" != = ] || cur=
  if [ -n "$flag" ]; then
    if ${prefix}_is_file "$flag"; then COMPREPLY=($(compgen -f -- "$cur")); return; fi
    COMPREPLY=($(compgen -W "$(${prefix}_values "$place" "$flag")" -- "$cur"))
  elif [[ $cur == -* ]]; then
    COMPREPLY=($(compgen -W "$(${prefix}_flags "$place")" -- "$cur"))
  else
    COMPREPLY=($(compgen -W "$(${prefix}_parts "$place")" -- "$cur"))
  fi
}
complete -o bashdefault${table.takesPaths ? " -o default" : ""} -F ${prefix} ${table.name}
${table.verb === undefined ? "" : BASH_HOLDFAST}`;
}

export function zshCompletion(table: CompletionTable): string {
  const prefix = prefixOf(table);
  return `#compdef ${commandNames(table)}
# zsh completion for ${table.name}; load it with: source <(${table.name} completion zsh)
${functions(table)}
${prefix}() {
  local cur=\${words[CURRENT]} place= flag= word i first=2
  [[ \${words[1]:t} != holdfast ]] || first=3
  for (( i = first; i < CURRENT; i++ )); do
    word=\${words[i]}
    if [[ -n $flag ]]; then flag=; continue; fi
    case $word in
      --) _files; return ;;
      -*=*) ;;
      -*) if ${prefix}_takes "$word"; then flag=$word; fi ;;
      *) place=$(${prefix}_step "$place" "$word") ;;
    esac
  done
  if [[ -z $flag && $cur == --*=* ]]; then
    flag=\${cur%%=*}
    compset -P '*='
  fi
  if [[ -n $flag ]]; then
    if ${prefix}_is_file "$flag"; then _files; return; fi
    compadd -- $(${prefix}_values "$place" "$flag")
  elif [[ $cur == -* ]]; then
    compadd -- $(${prefix}_flags "$place")
  else
    compadd -- $(${prefix}_parts "$place")${table.takesPaths ? " || _files" : ""}
  fi
}
compdef ${prefix} ${table.name}
${table.verb === undefined ? "" : ZSH_HOLDFAST}`;
}

function prefixOf({ name, verb }: CompletionTable): string {
  return verb === undefined ? `_${name}` : `_holdfast_${verb}`;
}

function commandNames({ name, verb }: CompletionTable): string {
  return verb === undefined ? name : `${name} holdfast`;
}

/**
 * Generates the functions shared by bash and zsh. They must not use a variable named `path`,
 * because zsh ties it to PATH.
 */
function functions(table: CompletionTable): string {
  const prefix = prefixOf(table);
  const parts = [...partsOf(table)].map(([path, words]) => row(`"${path}"`, [...words]));
  const flags = table.commands.map(({ entry, flags: own }) =>
    row(`"${entry.name}"`, spellings(own)),
  );
  const values = knownValues(table).map(([name, flag, known]) =>
    row(name === "" ? `*" ${flag}"` : `"${name} ${flag}"`, known),
  );
  return `
${prefix}_parts() {
  case $1 in
${parts.join("\n")}
  esac
}
${prefix}_flags() {
  case $1 in
${flags.join("\n")}
  esac
  echo "${spellings(table.globals).join(" ")}"
}
${prefix}_values() {
  case "$1 $2" in
${values.join("\n")}
  esac
}
${prefix}_takes() {
  case $1 in
    ${valueFlags(table).join(" | ")}) return 0 ;;
  esac
  return 1
}
${prefix}_is_file() {
  case $1 in
    ${pathFlags(table).join(" | ") || "''"}) return 0 ;;
  esac
  return 1
}
${prefix}_step() {
  case " $(${prefix}_parts "$1" | tr '\\n' ' ') " in
    *" $2 "*) if [ -n "$1" ]; then echo "$1 $2"; else echo "$2"; fi ;;
    *) echo "$1" ;;
  esac
}`;
}

function row(pattern: string, words: readonly string[]): string {
  return `    ${pattern}) printf '%s\\n' ${words.join(" ") || "''"} ;;`;
}
