/** Keeps other web sites from using the console through a visitor's browser. */
import type { IncomingHttpHeaders } from "node:http";
import { isIP } from "node:net";
import { RequestRefused } from "./request.ts";

export const SECURITY_HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
    "require-trusted-types-for 'script'",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "same-origin",
  "x-content-type-options": "nosniff",
  "cache-control": "no-store",
};

/**
 * Rejects a request unless its Host header is localhost, an IP address or one of `names`. An
 * attacker could point any other name at the console (DNS rebinding). The port is not checked, so
 * that the console can be reached through a tunnel on a different port.
 */
export function checkHost({ host = "" }: IncomingHttpHeaders, names: readonly string[]): void {
  const name = URL.parse(`http://${host}`)?.hostname.replace(/^\[|\]$/g, "") ?? "";
  if (name === "localhost" || isIP(name) !== 0 || names.includes(name)) return;
  const remedy = "Use its IP address, or add the name to --allowed-hosts.";
  throw new RequestRefused("denied", `The console is not served under this host name. ${remedy}`);
}

/**
 * Rejects a request from another site, whose Origin header does not match its Host header. Browsers
 * send Origin with every POST, and pages cannot forge it.
 */
export function checkOrigin({ host, origin }: IncomingHttpHeaders): void {
  if (origin === `http://${host}` || origin === `https://${host}`) return;
  throw new RequestRefused("denied", "The Origin header does not match the Host header.");
}
