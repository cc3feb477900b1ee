/** Parses and validates the peer URLs on the command line, by the same rules as etcd's client. */
import { CliError } from "#cli";

/** Splits and validates a comma-separated list. Throws CliError with etcd's messages. */
export function peerUrlList(text: string): string[] {
  const urls = text.split(",");
  for (const url of urls) {
    const why = problemOf(url.trim());
    if (why !== undefined) throw new CliError(`${why}: ${url.trim()}`);
  }
  return urls;
}

function problemOf(url: string): string | undefined {
  const [, scheme = "", host = "", path = ""] = /^([a-z]+):\/\/([^/]*)(.*)$/.exec(url) ?? [];
  if (scheme === "unix" || scheme === "unixs") return undefined;
  if (scheme !== "http" && scheme !== "https") {
    return "URL scheme must be http, https, unix, or unixs";
  }
  if (!/^(\[[^\]]*\]|[^:]*):\d*$/.test(host))
    return 'URL address does not have the form "host:port"';
  return path === "" ? undefined : "URL must not contain a path";
}
