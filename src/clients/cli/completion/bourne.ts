/**
 * Completion scripts for bash and zsh: shared lookup functions, plus a wrapper for each shell. Both
 * complete the program under its own name and as a subcommand of holdfast.
 */
import {
  type CompletionTable,
  pathFlags,
  knownValues,
  partsOf,
  spellings,
  valueFlags,
} from "./table.ts";

export function bashCompletion(table: CompletionTable): string {
  const skipVerb =
    table.verb === undefined
      ? ""
      : `  case \${COMP_WORDS[0]##*/} in
    holdfast)
      if [ "$COMP_CWORD" = 1 ]; then COMPREPLY=($(compgen -W ${table.verb} -- "$cur")); return; fi
      [ "\${COMP_WORDS[1]}" = ${table.verb} ] || return
      first=2 ;;
  esac
`;
  return `# bash completion for ${table.name}; load it with: source <(${table.name} completion bash)
${functions(table)}
_${table.name}() {
  local cur=\${COMP_WORDS[COMP_CWORD]} place= flag= word i first=1
  COMPREPLY=()
${skipVerb}  for ((i = first; i < COMP_CWORD; i++)); do
    word=\${COMP_WORDS[i]}
    if [ -n "$flag" ]; then
      [ "$word" = = ] || flag=
      continue
    fi
    case $word in
      --) return ;;
      -*) if _${table.name}_takes "$word"; then flag=$word; fi ;;
      *) place=$(_${table.name}_step "$place" "$word") ;;
    esac
  done
  [ "$cur" != = ] || cur=
  if [ -n "$flag" ]; then
    if _${table.name}_is_file "$flag"; then COMPREPLY=($(compgen -f -- "$cur")); return; fi
    COMPREPLY=($(compgen -W "$(_${table.name}_values "$place" "$flag")" -- "$cur"))
  elif [[ $cur == -* ]]; then
    COMPREPLY=($(compgen -W "$(_${table.name}_flags "$place")" -- "$cur"))
  else
    COMPREPLY=($(compgen -W "$(_${table.name}_parts "$place")" -- "$cur"))
  fi
}
complete -o bashdefault${table.takesPaths ? " -o default" : ""} -F _${table.name} ${commandNames(table)}
`;
}

export function zshCompletion(table: CompletionTable): string {
  const skipVerb =
    table.verb === undefined
      ? ""
      : `  if [[ \${words[1]:t} == holdfast ]]; then
    if (( CURRENT == 2 )); then compadd ${table.verb}; return; fi
    [[ \${words[2]} == ${table.verb} ]] || return 1
    first=3
  fi
`;
  return `#compdef ${commandNames(table)}
# zsh completion for ${table.name}; load it with: source <(${table.name} completion zsh)
${functions(table)}
_${table.name}() {
  local cur=\${words[CURRENT]} place= flag= word i first=2
${skipVerb}  for (( i = first; i < CURRENT; i++ )); do
    word=\${words[i]}
    if [[ -n $flag ]]; then flag=; continue; fi
    case $word in
      --) _files; return ;;
      -*=*) ;;
      -*) if _${table.name}_takes "$word"; then flag=$word; fi ;;
      *) place=$(_${table.name}_step "$place" "$word") ;;
    esac
  done
  if [[ -z $flag && $cur == --*=* ]]; then
    flag=\${cur%%=*}
    compset -P '*='
  fi
  if [[ -n $flag ]]; then
    if _${table.name}_is_file "$flag"; then _files; return; fi
    compadd -- $(_${table.name}_values "$place" "$flag")
  elif [[ $cur == -* ]]; then
    compadd -- $(_${table.name}_flags "$place")
  else
    compadd -- $(_${table.name}_parts "$place")${table.takesPaths ? " || _files" : ""}
  fi
}
compdef _${table.name} ${commandNames(table)}
`;
}

function commandNames({ name, verb }: CompletionTable): string {
  return verb === undefined ? name : `${name} holdfast`;
}

/** Functions that both shells understand. No variable may be called path: it is zsh's own PATH. */
function functions(table: CompletionTable): string {
  const parts = [...partsOf(table)].map(([path, words]) => row(`"${path}"`, [...words]));
  const flags = table.commands.map(({ entry, flags: own }) =>
    row(`"${entry.name}"`, spellings(own)),
  );
  const values = knownValues(table).map(([name, flag, known]) =>
    row(name === "" ? `*" ${flag}"` : `"${name} ${flag}"`, known),
  );
  return `
_${table.name}_parts() {
  case $1 in
${parts.join("\n")}
  esac
}
_${table.name}_flags() {
  case $1 in
${flags.join("\n")}
  esac
  echo "${spellings(table.globals).join(" ")}"
}
_${table.name}_values() {
  case "$1 $2" in
${values.join("\n")}
  esac
}
_${table.name}_takes() {
  case $1 in
    ${valueFlags(table).join(" | ")}) return 0 ;;
  esac
  return 1
}
_${table.name}_is_file() {
  case $1 in
    ${pathFlags(table).join(" | ") || "''"}) return 0 ;;
  esac
  return 1
}
_${table.name}_step() {
  case " $(_${table.name}_parts "$1" | tr '\\n' ' ') " in
    *" $2 "*) if [ -n "$1" ]; then echo "$1 $2"; else echo "$2"; fi ;;
    *) echo "$1" ;;
  esac
}`;
}

function row(pattern: string, words: readonly string[]): string {
  return `    ${pattern}) printf '%s\\n' ${words.join(" ") || "''"} ;;`;
}
