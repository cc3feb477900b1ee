/**
 * Handles the cases in which etcd treats a key in the configuration file differently from the
 * command-line flag of the same name.
 */
import type { Settings } from "./command-line.ts";
import { FLAG_BY_NAME, type Flag, isRemoved } from "./flag-table.ts";
import { CLUSTERING_FLAGS } from "./flags/clustering.ts";
import { minorVersionOf } from "./versions.ts";

type Warn = (message: string, key: string) => void;

/** Changes the settings from a file into the flags that would have the same effect. */
export function applyFileRules(settings: Settings, warn: Warn): void {
  // Drop keys that the emulated etcd version has removed. Many files still have them, because they
  // were copied from old samples.
  const minorVersion = minorVersionOf(settings.get("compat"));
  for (const name of settings.keys()) {
    if (!isRemoved(FLAG_BY_NAME.get(name) as Flag, minorVersion)) continue;
    settings.delete(name);
    warn(`ignoring a configuration file key that etcd 3.${minorVersion} no longer has`, name);
  }
  // Fill in the default advertise-client-urls, as etcd does for a file that sets only
  // listen-client-urls. On the command line, the same omission is an error.
  const advertised = "advertise-client-urls";
  if (settings.has("listen-client-urls") && !settings.has(advertised)) {
    const scheme = settings.get("cluster-secret-file") ? "https:" : "http:";
    const url = CLUSTERING_FLAGS[advertised].default.replace("http:", scheme);
    settings.set(advertised, url);
    warn(`advertising ${url} because the configuration file lacks this key`, advertised);
  }
}
