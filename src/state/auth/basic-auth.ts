/** HTTP basic authentication (RFC 7617). */

/**
 * The longest header accepted. A longer header cannot hold valid credentials, and is treated as a
 * wrong password.
 */
const HEADER_LENGTH_MAX = 4_096;

export function parseBasicAuth(header: string): [name: string, password: string] | undefined {
  if (header.length > HEADER_LENGTH_MAX) return undefined;
  const encoded = /^Basic +([A-Za-z0-9+/]+={0,2})$/i.exec(header)?.[1];
  const text = Buffer.from(encoded ?? "", "base64").toString();
  const colon = text.indexOf(":");
  return colon < 0 ? undefined : [text.slice(0, colon), text.slice(colon + 1)];
}
