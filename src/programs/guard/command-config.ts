/** Passes the configuration to the guarded command, in environment variables and a JSON file. */
import { isUtf8 } from "node:buffer";
import type { Permit } from "#client/guard";
import { replaceFile } from "#host/replace-file";
import type { Clock } from "#io";

const PREFIX = "HOLDFAST_GUARD_";
/**
 * Size limits for the environment. Linux allows 128 KiB for one variable, and a quarter of the
 * stack size for all of them.
 */
const VARIABLE_BYTES_MAX = 64 * 1024;
const VARIABLES_BYTES_MAX = 512 * 1024;
/**
 * Matches the environment variables that the command must not inherit. With systemd's variables,
 * the command could ping systemd's watchdog, and systemd would not notice when the configuration
 * goes stale.
 */
const WITHHELD = /^(NOTIFY_SOCKET|WATCHDOG_USEC|WATCHDOG_PID|HOLDFAST_GUARD_[^=]*)=/;

/**
 * Builds the command's environment. `inherited` and `env` are `NAME=value` entries in latin1.
 * `omitted` lists the keys whose values cannot be variables, and are only in the JSON file.
 */
export function environmentOf(
  inherited: readonly string[],
  guarded: { readonly key: string; readonly file: string },
  { snapshot, token }: Permit,
): { env: string[]; omitted: string[] } {
  const env = inherited.filter((entry) => !WITHHELD.test(entry));
  const add = (name: string, value: string): void => {
    env.push(Buffer.from(`${name}=${value}`).toString("latin1"));
  };
  add(`${PREFIX}KEY`, guarded.key);
  add(`${PREFIX}FILE`, guarded.file);
  add(`${PREFIX}REVISION`, String(snapshot.revision));
  if (token !== undefined) add(`${PREFIX}TOKEN`, String(token));
  const omitted: string[] = [];
  let bytes = 0;
  const byName = Map.groupBy(snapshot.values, ([key]) => variableOf(key.slice(guarded.key.length)));
  for (const [name, pairs] of byName) {
    for (const [key, value] of pairs) {
      const size = name.length + value.length;
      const fits = size <= VARIABLE_BYTES_MAX && bytes + size <= VARIABLES_BYTES_MAX;
      if (pairs.length === 1 && fits && isUtf8(value) && !value.includes(0)) {
        add(name, value.toString());
        bytes += size;
      } else omitted.push(key);
    }
  }
  return { env, omitted };
}

function variableOf(relativeKey: string): string {
  const suffix = relativeKey
    .replace(/^\//, "")
    .replaceAll(/[^A-Za-z0-9]/g, "_")
    .toUpperCase();
  return suffix === "" ? `${PREFIX}VALUE` : `${PREFIX}VALUE_${suffix}`;
}

/**
 * Atomically replaces the command's JSON configuration file. There is no fsync, because the
 * configuration will have expired by the time a crashed host is back.
 */
export function writeConfigFile(path: string, permit: Permit, clock: Clock): void {
  const { snapshot, token, expiresAtMs } = permit;
  const pairs = [...snapshot.values];
  const encoded = (isText: boolean, encoding: BufferEncoding): Record<string, string> => {
    const chosen = pairs.filter(([, value]) => isUtf8(value) === isText);
    return Object.fromEntries(chosen.map(([key, value]) => [key, value.toString(encoding)]));
  };
  const content = {
    revision: snapshot.revision,
    incarnation: snapshot.incarnation,
    token,
    expiresAt: new Date(clock.wallMs() + expiresAtMs - clock.monotonicMs()).toISOString(),
    expiresAtUptime: Math.floor(expiresAtMs) / 1000,
    values: encoded(true, "utf8"),
    base64Values: encoded(false, "base64"),
  };
  replaceFile(path, `${JSON.stringify(content)}\n`, { mode: 0o600, isSynced: false });
}
