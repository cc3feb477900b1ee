/** Serves the built site on loopback. `vitepress preview` would listen on every interface. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { preview, type PreviewServer } from "vite";
import { OUTPUT, SOURCE } from "./paths.ts";

/** Responds to a wrong address with 404.html, as the hosts of static sites do. */
function showNotFound({ middlewares }: PreviewServer): () => void {
  // Vite calls the returned function after it has added its handler of files.
  return () =>
    middlewares.use(({ url = "" }, response, next) => {
      if (existsSync(join(OUTPUT, new URL(url, "file:").pathname))) return next();
      response.writeHead(404, { "content-type": "text/html" });
      response.end(readFileSync(join(OUTPUT, "404.html")));
    });
}

/** Listens on port 4173, or on the next free port. */
export function serve(): Promise<PreviewServer> {
  return preview({
    plugins: [{ name: "not-found", configurePreviewServer: showNotFound }],
    root: SOURCE,
    appType: "mpa",
    build: { outDir: OUTPUT },
    preview: { host: "127.0.0.1" },
  });
}

if (import.meta.main) (await serve()).printUrls();
