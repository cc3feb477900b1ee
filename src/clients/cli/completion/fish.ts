/** Completion for fish, which shows each command's summary next to it. */
import type { FlagSpec } from "../flag-spec.ts";
import { type CompletionTable, partsOf, valueFlags } from "./table.ts";

export function fishCompletion(table: CompletionTable): string {
  const summaries = new Map(table.commands.map(({ entry }) => [entry.name, entry.summary]));
  const parts = [...partsOf(table)].flatMap(([path, words]) =>
    [...words].map((word) => {
      const name = path === "" ? word : `${path} ${word}`;
      const says = summaries.get(name) ?? `${word} commands`;
      const condition = `__${table.name}_at "${path}"`;
      return `complete -c ${table.name} -f -n '${condition}' -a ${word} -d ${quoted(says)}`;
    }),
  );
  const own = table.commands.flatMap(({ entry, flags }) =>
    flags.map((flag) => flagLine(table, flag, ` -n '__${table.name}_at "${entry.name}"'`)),
  );
  const globals = table.globals.map((flag) => flagLine(table, flag, ""));
  const paths = [...partsOf(table).keys()].map((path) => `"${path}"`).join(" ");
  const names = table.commands.map(({ entry }) => `"${entry.name}"`).join(" ");
  return `# fish completion for ${table.name}; load it with: ${table.name} completion fish | source
function __${table.name}_at
    set -l path
    set -l skips no
    for word in (commandline -opc)[2..-1]
        if test $skips = yes
            set skips no
            continue
        end
        switch $word
            case ${valueFlags(table).join(" ")}
                set skips yes
            case '-*'
            case '*'
                set -a path $word
        end
    end
    set -l names ${paths} ${names}
    while test (count $path) -gt 0; and not contains -- "$path" $names
        set -e path[-1]
    end
    test "$path" = "$argv[1]"
end
${[...parts, ...own, ...globals].join("\n")}
`;
}

function flagLine(table: CompletionTable, flag: FlagSpec, when: string): string {
  const short = flag.short === undefined ? "" : ` -s ${flag.short}`;
  const isFile = flag.isPath === true;
  const values = flag.values === undefined ? "" : ` -f -a '${flag.values.join(" ")}'`;
  const value = flag.kind === "bool" ? "" : ` -r${isFile ? " -F" : values}`;
  return `complete -c ${table.name}${when} -l ${flag.name}${short}${value} -d ${quoted(flag.help)}`;
}

function quoted(text: string): string {
  return `'${text.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`;
}
