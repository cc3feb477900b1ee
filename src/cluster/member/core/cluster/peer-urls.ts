/** Validates and normalizes peer URLs (CL-01). */
import { type EtcdError, errors } from "#errors";

/**
 * Scheme, host (a name, an IPv4 address or an IPv6 address in brackets), port; and no path. No URL
 * may have a comma, which separates URLs in flags and in the headers between peers.
 */
const HTTP_URL = /^(https?):\/\/((?:\[[0-9a-f:.%]+\]|[^\s/?#@:,[\]\\]+):(\d{1,5}))$/i;
const UNIX_URL = /^(unixs?):\/\/([^\s?#,]+)$/i;
const PORT_MAX = 65_535;

/**
 * Returns the URLs in order, trimmed and with the scheme in lower case. Returns MemberBadURLs if
 * the list is empty or a URL is malformed.
 */
export function parsePeerUrls(urls: readonly string[]): string[] | EtcdError {
  if (urls.length === 0) return errors.MemberBadURLs;
  const parsed: string[] = [];
  for (const url of urls) {
    const normal = parsePeerUrl(url.trim());
    if (normal === undefined) return errors.MemberBadURLs;
    parsed.push(normal);
  }
  return parsed;
}

/** Like `parsePeerUrls`, but returns only the error. */
export function checkPeerUrls(urls: readonly string[]): EtcdError | undefined {
  const parsed = parsePeerUrls(urls);
  return Array.isArray(parsed) ? undefined : parsed;
}

function parsePeerUrl(url: string): string | undefined {
  const [, scheme = "", rest = "", port = "1"] = HTTP_URL.exec(url) ?? UNIX_URL.exec(url) ?? [];
  if (scheme === "" || Number(port) > PORT_MAX) return undefined;
  return `${scheme.toLowerCase()}://${rest}`;
}
