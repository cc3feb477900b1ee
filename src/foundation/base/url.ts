/** Predicates for URLs and their hosts. */

/** Strips the scheme from a peer URL, so that the result stays the same after a move to TLS. */
export function peerAddressOf(url: string): string {
  return url.replace(/^\w+:\/\/|\/$/g, "");
}

export function isTlsUrl(url: string): boolean {
  return /^(https|unixs):/.test(url);
}

/** Whether the two lists have a URL in common. The schemes must match too. */
export function sharesUrl(a: readonly string[], b: readonly string[]): boolean {
  return a.some((url) => b.includes(url));
}

const LOOPBACK = /^(localhost|127(\.(25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)){3}|::1|\[::1\])$/;

/** Whether `host` is localhost or a loopback address. An IPv6 address may be in brackets. */
export function isLoopback(host: string): boolean {
  return LOOPBACK.test(host);
}
