/** Parses `--auth-token`, which is `simple` or `jwt,sign-method=RS256,priv-key=FILE,...`. */
import { JWT_METHODS, type JwtOptions } from "#host";
import { ConfigError } from "./config-error.ts";
import { readDurationMs } from "./flag-value.ts";

const JWT_OPTIONS = ["sign-method", "priv-key", "pub-key", "ttl"];
const DEFAULT_TTL = "5m";

/**
 * Parses the JWT options of --auth-token, or returns undefined for simple tokens. Options that etcd
 * would ignore are reported through `warn`.
 */
export function parseAuthToken(
  value: string,
  warn: (text: string) => void,
): JwtOptions | undefined {
  const [type = "", ...pairs] = value.split(",");
  const options = new Map<string, string>();
  for (const pair of pairs) {
    const [name = "", text, ...rest] = pair.split("=");
    if (text === undefined || rest.length > 0) throw invalid(`"${pair}" is not NAME=VALUE`);
    if (options.has(name)) throw invalid(`${name} is given twice`);
    if (!JWT_OPTIONS.includes(name)) warn(`--auth-token: ignoring the unknown option ${name}`);
    options.set(name, text);
  }
  if (type === "simple" || type === "") return undefined;
  if (type !== "jwt") throw invalid(`unknown token type "${type}"; use simple or jwt`);
  const method = options.get("sign-method") ?? "";
  if (!JWT_METHODS.includes(method)) {
    throw invalid(`sign-method "${method}" is not one of ${JWT_METHODS.join(", ")}`);
  }
  const ttl = options.get("ttl") || DEFAULT_TTL;
  const ttlMs = readDurationMs(ttl);
  if (ttlMs === undefined || ttlMs <= 0)
    throw invalid(`ttl "${ttl}" is not a duration such as 10m`);
  const privateKeyFile = options.get("priv-key") ?? "";
  return { method, privateKeyFile, publicKeyFile: options.get("pub-key") ?? "", ttlMs };
}

function invalid(problem: string): ConfigError {
  return new ConfigError(`--auth-token: ${problem}`);
}
