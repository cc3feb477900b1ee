import { join } from "node:path";
import { fileURLToPath } from "node:url";

// Vite bundles this file with config.ts, and preserves `import.meta.url` but not `dirname`.
export const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** VitePress's input: copies of the pages, and the generated pages. */
export const SOURCE = join(ROOT, ".cache/site-source");
/** The finished site, which any web server can serve at its root. */
export const OUTPUT = join(ROOT, ".cache/site");
