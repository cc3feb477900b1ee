/**
 * Parses and formats the value of `--initial-cluster`: `name=url,name=url`. A member's name is
 * repeated for each of its URLs. The error messages match etcd's.
 */
import { FlagError } from "./flags.ts";

export interface InitialMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/**
 * Parses `--initial-cluster` into members sorted by name, each with sorted URLs. Throws FlagError.
 */
export function parseInitialCluster(text: string): InitialMember[] {
  const urlsByName = new Map<string, string[]>();
  for (const part of text.split(",").map((item) => item.trim())) {
    if (part === "") continue;
    const equals = part.indexOf("=");
    const name = equals < 0 ? part : part.slice(0, equals);
    const url = equals < 0 ? "" : part.slice(equals + 1).trim();
    if (url === "") throw new FlagError(`${BAD_SCHEME}: ${part} is not name=url`);
    urlsByName.set(name, [...(urlsByName.get(name) ?? []), checkPeerUrl(url)]);
  }
  return [...urlsByName]
    .map(([name, peerUrls]) => ({ name, peerUrls: peerUrls.sort() }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** The inverse of parseInitialCluster, for messages. */
export function formatInitialCluster(members: readonly InitialMember[]): string {
  return members
    .flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`))
    .sort()
    .join(",");
}

/** Comma-separated peer URLs, sorted. Throws FlagError. */
export function parsePeerUrls(text: string): string[] {
  return text
    .split(",")
    .map((url) => checkPeerUrl(url.trim()))
    .sort();
}

const BAD_SCHEME = "URL scheme must be http, https, unix, or unixs";

function checkPeerUrl(url: string): string {
  if (/^unixs?:/.test(url)) return url;
  if (!/^https?:\/\//.test(url)) throw new FlagError(`${BAD_SCHEME}: ${url}`);
  if (!/^[a-z]+:\/\/(?:\[[^\]]+\]|[^/:?#]+):\d+/.test(url)) {
    throw new FlagError(`URL address does not have the form "host:port": ${url}`);
  }
  if (URL.canParse(url) && /^[^/]+\/\/[^/?#]+$/.test(url)) return url;
  throw new FlagError(`URL must not contain a path: ${url}`);
}
