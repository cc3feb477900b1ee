/** The client's API reference, as Markdown, so that the site's search covers it. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Application, Comment, type DeclarationReflection, TSConfigReader } from "typedoc";
import { ROOT, SOURCE } from "./paths.ts";

const ENTRY = join(ROOT, "dist/client/index.d.ts");
const TSCONFIG = join(SOURCE, "tsconfig.json");

/** TypeDoc validates these, including the options of its plugin. */
const OPTIONS = {
  name: "Client API",
  entryPoints: [ENTRY],
  tsconfig: TSCONFIG,
  plugin: ["typedoc-plugin-markdown"],
  out: join(SOURCE, "api"),
  entryFileName: "index",
  readme: "none",
  logLevel: "Warn" as const,
  disableSources: true,
  excludeExternals: true,
  excludeInternal: true,
  groupOrder: ["Functions", "Classes", "Variables", "Properties", "Methods", "*"],
  hideBreadcrumbs: true,
  hidePageHeader: true,
  parametersFormat: "table",
  sanitizeComments: true,
  useHTMLEncodedBrackets: true,
  validation: { notExported: false, invalidLink: true },
};

/** Adds the first sentence of each export's comment to the index, and says where to begin. */
function describeExports(exports: readonly DeclarationReflection[]): void {
  const summaryOf = (name: string): string => {
    const found = exports.find((one) => one.name === name);
    const comment = found?.comment ?? found?.signatures?.[0]?.comment;
    const text = Comment.combineDisplayParts(comment?.summary).replace(/\{@link (.*?)\}/g, "`$1`");
    return text.replace(/\s+/g, " ").replace(/\. .*/, ".");
  };
  const path = join(OPTIONS.out, "index.md");
  const index = readFileSync(path, "utf8")
    .replace(/^- \[(\w+)\].*$/gm, (item, name: string) => `${item}: ${summaryOf(name)}`)
    .replace(/^## /m, "Begin with `connect`. [The guide](/client.md) has examples.\n\n## ");
  writeFileSync(path, index);
}

/** Writes the pages, and returns their defects, such as exports that have no comment. */
export async function writeApiReference(): Promise<string[]> {
  const tsconfig = { extends: join(ROOT, "tools/site/tsconfig.json"), include: [], files: [ENTRY] };
  writeFileSync(TSCONFIG, JSON.stringify(tsconfig));
  const app = await Application.bootstrapWithPlugins(OPTIONS, [new TSConfigReader()]);
  const project = await app.convert();
  if (project?.children === undefined) throw new Error(`TypeDoc found no exports in ${ENTRY}`);
  app.validate(project);
  await app.generateOutputs(project);
  describeExports(project.children);
  const defects = project.children
    .filter((child) => ![child, ...(child.signatures ?? [])].some((part) => part.hasComment()))
    .map(({ name }) => `the client's export ${name} has no comment`);
  if (app.logger.hasErrors() || app.logger.hasWarnings()) defects.push("see TypeDoc's messages");
  return defects;
}
