import { fileURLToPath } from "node:url";

/** The path of a helper process's script. The build bundles the guard, but not these scripts. */
export function programPath(name: "watchdog" | "exec"): string {
  const directory = import.meta.dirname.endsWith("/guard/process")
    ? "."
    : "../programs/guard/process";
  const extension = import.meta.url.endsWith(".ts") ? "ts" : "js";
  return fileURLToPath(new URL(`${directory}/${name}.${extension}`, import.meta.url));
}
