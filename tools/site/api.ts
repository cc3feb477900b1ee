/** The client's API reference, as Markdown, so that the site's search covers it. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Application, TSConfigReader } from "typedoc";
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

/** Writes the pages, and returns their defects, such as exports that have no comment. */
export async function writeApiReference(): Promise<string[]> {
  const tsconfig = { extends: join(ROOT, "tools/site/tsconfig.json"), include: [], files: [ENTRY] };
  writeFileSync(TSCONFIG, JSON.stringify(tsconfig));
  const app = await Application.bootstrapWithPlugins(OPTIONS, [new TSConfigReader()]);
  const project = await app.convert();
  if (project?.children === undefined) throw new Error(`TypeDoc found no exports in ${ENTRY}`);
  app.validate(project);
  await app.generateOutputs(project);
  const defects = project.children
    .filter((child) => ![child, ...(child.signatures ?? [])].some((part) => part.hasComment()))
    .map(({ name }) => `the client's export ${name} has no comment`);
  if (app.logger.hasErrors() || app.logger.hasWarnings()) defects.push("see TypeDoc's messages");
  return defects;
}
