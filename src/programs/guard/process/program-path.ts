import { fileURLToPath } from "node:url";

/** The file of a helper process. Once built, the guard is part of a bundle, and they are not. */
export function programPath(name: "watchdog" | "exec"): string {
  const directory = import.meta.dirname.endsWith("/guard/process")
    ? "."
    : "../programs/guard/process";
  const extension = import.meta.url.endsWith(".ts") ? "ts" : "js";
  return fileURLToPath(new URL(`${directory}/${name}.${extension}`, import.meta.url));
}
