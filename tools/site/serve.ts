/** Serves the built site on loopback. `vitepress preview` would listen on every interface. */
import { preview, type PreviewServer } from "vite";
import { OUTPUT, SOURCE } from "./paths.ts";

/** Listens on port 4173, or on the next free port. */
export function serve(): Promise<PreviewServer> {
  return preview({
    root: SOURCE,
    appType: "mpa",
    build: { outDir: OUTPUT },
    preview: { host: "127.0.0.1" },
  });
}

if (import.meta.main) (await serve()).printUrls();
