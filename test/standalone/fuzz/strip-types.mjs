/** A module hook that hands TypeScript on as JavaScript, since Jazzer.js instruments only that. */
import { register, stripTypeScriptTypes } from "node:module";
import { isMainThread } from "node:worker_threads";

if (isMainThread) register(import.meta.url);

export async function load(url, context, nextLoad) {
  const loaded = await nextLoad(url, context);
  if (loaded.format !== "module-typescript") return loaded;
  return { format: "module", source: stripTypeScriptTypes(String(loaded.source)) };
}
