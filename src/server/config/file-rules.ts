/** Where etcd takes keys of a configuration file otherwise than flags of the same names. */
import type { Settings } from "./command-line.ts";
import { FLAG_BY_NAME, type Flag, isRemoved } from "./flag-table.ts";
import { minorVersionOf } from "./versions.ts";

type Warn = (message: string, key: string) => void;

/** Changes `settings`, which a file gave, to what flags would have to say for the same. */
export function applyFileRules(settings: Settings, warn: Warn): void {
  renewOldKeys(settings, warn);
  // A flag without the other is refused. etcd advertises the default of who has a file.
  const advertised = "advertise-client-urls";
  if (settings.has("listen-client-urls") && !settings.has(advertised)) {
    const { fallback } = FLAG_BY_NAME.get(advertised) as Flag;
    settings.set(advertised, fallback);
    warn(`not in the configuration file, so clients are told ${fallback}`, advertised);
  }
}

/**
 * Keys of an older etcd, as its sample file still has them, are mistakes on a command line. In a
 * file they go to their new names, and those that have none are passed over.
 */
function renewOldKeys(settings: Settings, warn: Warn): void {
  const minorVersion = minorVersionOf(settings.get("compat"));
  for (const [name, value] of [...settings]) {
    const flag = FLAG_BY_NAME.get(name) as Flag;
    if (!isRemoved(flag, minorVersion)) continue;
    settings.delete(name);
    const gone = `etcd 3.${minorVersion} has this key of the configuration file no more`;
    const { replacedBy } = flag;
    if (replacedBy === undefined) warn(`${gone}, ignored`, name);
    else if (settings.has(replacedBy)) warn(`${gone}, and ${replacedBy} is given: ignored`, name);
    else {
      settings.set(replacedBy, value);
      warn(`${gone}, taken as ${replacedBy}`, name);
    }
  }
}
