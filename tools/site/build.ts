/** Builds the site. Fails on a dead link, and on an export of the client that has no comment. */
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { build } from "vitepress";
import { writeApiReference } from "./api.ts";
import { collectPages, deadLinks } from "./pages.ts";
import { OUTPUT, ROOT, SOURCE } from "./paths.ts";

const here = (path: string): string => join(import.meta.dirname, path);

function write(path: string, content: string | Buffer): void {
  mkdirSync(dirname(join(SOURCE, path)), { recursive: true });
  writeFileSync(join(SOURCE, path), content);
}

/** VitePress looks for default exports at fixed paths. */
function writeEntry(path: string, name: string, file: string): void {
  write(`.vitepress/${path}`, `export { ${name} as default } from ${JSON.stringify(here(file))};`);
}

rmSync(SOURCE, { recursive: true, force: true });
for (const [path, content] of collectPages(ROOT)) write(path, content);
writeEntry("config.mjs", "config", "config.ts");
writeEntry("theme/index.mjs", "theme", "theme/index.ts");
write("public/icon.svg", readFileSync(join(ROOT, "src/programs/console/browser/icon.svg")));
// Mermaid's own bundle is served as it is, which saves Vite from bundling it again.
write(
  "public/mermaid.js",
  readFileSync(here("node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js")),
);
symlinkSync(here("node_modules"), join(SOURCE, "node_modules"));

const defects = await writeApiReference();
await build(SOURCE);
defects.push(...deadLinks(OUTPUT).map((link) => `dead link in ${link}`));
if (defects.length > 0) {
  console.error(defects.join("\n"));
  process.exit(1);
}
console.log(`The site is in ${OUTPUT}`);
