import { isIP } from "node:net";
import { HostError } from "../system/host-error.ts";

export type ListenAddress =
  | {
      readonly kind: "tcp";
      readonly url: string;
      readonly isTls: boolean;
      /** The URL's host; "" means every interface. An IPv6 address has no brackets. */
      readonly host: string;
      readonly port: number;
    }
  | { readonly kind: "unix"; readonly url: string; readonly isTls: boolean; readonly path: string };

const URL_FORM = /^(https?|unixs?):\/\/(.*)$/;

/**
 * Parses a listen URL: `http://` or `https://` with host and port, or `unix://` or `unixs://` with
 * a path ("unix://name:1" is the socket file "name:1" in the current directory). Throws HostError.
 */
export function parseListenUrl(url: string): ListenAddress {
  const match = URL_FORM.exec(url);
  if (match === null) {
    throw new HostError(
      `URL "${url}" is invalid: it must begin with http://, https://, unix:// or unixs://`,
    );
  }
  const scheme = match[1] as string;
  const rest = match[2] as string;
  const isTls = scheme.endsWith("s");
  if (scheme.startsWith("unix")) {
    if (rest === "") throw new HostError(`URL "${url}" has no socket path`);
    return { kind: "unix", url, isTls, path: rest };
  }
  return { kind: "tcp", url, isTls, ...splitAuthority(url, rest) };
}

/**
 * The address to bind for a URL's host, as in Go: every wildcard becomes "::", which covers IPv4
 * and IPv6, and localhost becomes 127.0.0.1.
 */
export function boundHost(host: string): string {
  if (host === "" || host === "0.0.0.0" || /^[0:]+:[0:]*$/.test(host)) return "::";
  return host === "localhost" ? "127.0.0.1" : host;
}

function splitAuthority(url: string, rest: string): { host: string; port: number } {
  const slash = rest.indexOf("/");
  const authority = slash < 0 ? rest : rest.slice(0, slash);
  if (slash >= 0 && rest.length > slash + 1) {
    throw new HostError(`URL "${url}" must not contain a path`);
  }
  const match = /^(?:\[([0-9a-fA-F:.%a-z0-9]+)\]|([^:@?#[\]\s]*)):(\d{1,5})$/.exec(authority);
  const port = match === null ? Number.NaN : Number(match[3]);
  if (match === null || port > 65535) {
    throw new HostError(`URL "${url}" must end in host:port, such as http://127.0.0.1:2379`);
  }
  return { host: match[1] ?? match[2] ?? "", port };
}

/** The TLS server name (SNI). As in Go, only host names are sent, not addresses (RFC 6066, 3). */
export function serverNameOf(address: ListenAddress): { readonly servername?: string } {
  const isName = address.kind === "tcp" && address.host !== "" && isIP(address.host) === 0;
  return isName ? { servername: address.host } : {};
}
