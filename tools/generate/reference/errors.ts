/** The errors of the API: the rows of the error table, and every other `new EtcdError("Name")`. */
import { Code } from "../../../src/protocol/errors/code.ts";
import { codeName } from "../../../src/protocol/errors/status-text.ts";
import { errors as TABLE } from "../../../src/protocol/errors/table.ts";
import { description, read, sources } from "./source.ts";

/** Clients never receive these errors. */
const INTERNAL = new Set(["AlreadyApplied", "MemberRunsElsewhere", "Withdrawn"]);
const LITERAL = /"[^"]*"|`(?:\\.|[^`\\])*`/g;
/** Captures the name, and the code and message if they are written in place. */
const DEFINITION = new RegExp(
  String.raw`new EtcdError\(\s*"(\w+)",\s*(?:Code\.(\w+),((?:[\s+]*(?:${LITERAL.source}))*))?`,
  "g",
);

function entry(id: string, code: Code | undefined, message: string, meaning: string): string[] {
  const quoted = message.includes("`") ? `\`\` ${message} \`\`` : `\`${message}\``;
  const facts = [
    ...(code === undefined ? [] : [`- Code: ${codeName(code)}`]),
    ...(message === "" ? [] : [`- Message: ${quoted}`]),
  ];
  return [`### ${id}`, meaning, facts.join("\n")];
}

function tableErrors(): string[] {
  const source = read("src/protocol/errors/table.ts");
  const titles = [...source.matchAll(/(?<=[{\n]\n {2}\/\/ ).*/g)];
  const offsetOf = (id: string): number => source.indexOf(`  ${id}: [`);
  const groups = Map.groupBy(
    Object.values(TABLE),
    ({ id }) => titles.findLast(({ index }) => index < offsetOf(id))?.[0],
  );
  return [...groups].flatMap(([title, rows]) => [
    `## ${title}`,
    ...rows.flatMap(({ id, code, message }) =>
      entry(id, code, message, description(id, source, offsetOf(id))),
    ),
  ]);
}

function otherErrors(): string[] {
  const found = sources("src/**/*.ts").flatMap((source) => [...source.matchAll(DEFINITION)]);
  const byId = new Map(found.map((match) => [match[1] ?? "", match]));
  return [...byId]
    .filter(([id]) => !INTERNAL.has(id) && !(id in TABLE))
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([id, { 2: code, 3: literals = "", input, index }]) => {
      const message = (literals.match(LITERAL) ?? [])
        .map((literal) => literal.slice(1, -1))
        .join("")
        .replaceAll(/\$\{.*?\}|(?<= )$/g, "…")
        .replaceAll("\\`", "`");
      return entry(id, Code[code as keyof typeof Code], message, description(id, input, index));
    });
}

export function errors(): string[] {
  return [...tableErrors(), "## Further errors", ...otherErrors()];
}
