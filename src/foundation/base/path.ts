/** The directory that contains `path`, for the modules that cannot import node:path. */
export function parentOf(path: string): string {
  const at = path.replace(/\/+$/, "").lastIndexOf("/");
  if (at < 0) return ".";
  return at === 0 ? "/" : path.slice(0, at);
}

/**
 * Checks whether `text` looks like a mistake rather than a local path. If so, returns a message
 * with the remedy, and otherwise undefined. Taken literally, a mistyped path would create a
 * directory under the working directory. The message never quotes `text`, which may be a URL with a
 * secret.
 */
export function mistypedPath(text: string): string | undefined {
  const problem = problemOf(text);
  return problem && `${problem} (to use a local path of that name, begin it with ./)`;
}

/** Returns a warning if the flag's `path` was meant to be expanded by a shell. */
export function unexpandedPath(
  flag: string,
  path: string,
  resolve: (path: string) => string,
): string | undefined {
  if (!/^[~$]/.test(path)) return undefined;
  const problem = `--${flag} begins with "${path[0]}", which only a shell expands`;
  return `${problem}; the path in use is ${resolve(path)}`;
}

function problemOf(text: string): string | undefined {
  if (/^\.{0,2}\//.test(text)) return undefined;
  if (text.startsWith("--")) return "its value is missing, and the next flag was taken for it";
  if (/^[\s\p{Cf}]/u.test(text)) return "it begins with a space or an invisible character";
  if (/^\\?["'`\p{Pi}\p{Pf}„]/u.test(text)) return "it begins with a quote; remove the quotes";
  if (/^(\$|~\/)/.test(text)) return `it begins with a ${text[0]} that was not expanded`;
  const isUrl = /^([^/]*[:;][/\\]|(s3|gs|https?)\/\/|(arn|s3|gs):|[^/]*\.amazonaws\.com\b)/i;
  return isUrl.test(text) ? "it looks like a URL or a path on another host" : undefined;
}
