/** A TLS connection that fails for what the caller has or lacks says nothing against the server. */

/** The server's certificate: OpenSSL's names for a chain that ends at nobody known here. */
const UNKNOWN_AUTHORITY = /SELF_SIGNED_CERT|UNABLE_TO_GET_ISSUER|UNABLE_TO_VERIFY_LEAF|UNTRUSTED/;
/** The caller's certificate: what a server tells who shows none, or one that it does not trust. */
const REFUSED_BY_SERVER = /_ALERT_(.*CERTIFICATE|UNKNOWN_CA|HANDSHAKE_FAILURE|ACCESS_DENIED)/;
/** The server's certificate is known, and does not hold. */
const NOT_VALID = /^CERT_|ALTNAME_INVALID/;

/** What to give, or what is wrong with the certificate; undefined when TLS is not the reason. */
export function tlsTroubleOf(error: Error & { code?: string }): string | undefined {
  const code = error.code ?? "";
  if (UNKNOWN_AUTHORITY.test(code)) {
    return "its certificate is not trusted; pass its CA with --cacert";
  }
  if (REFUSED_BY_SERVER.test(code)) {
    return "it requires a trusted client certificate; pass --cert and --key";
  }
  return NOT_VALID.test(code) ? error.message : undefined;
}

/** What to add to the text of a call that failed, which ends with the code of its connection. */
export function tlsHintOf(message: string): string {
  // A port with TLS hangs up on who speaks without.
  if (message.endsWith('"connection lost"')) {
    return "; if it uses TLS, use an https:// endpoint with --cacert, --cert and --key";
  }
  const code = /(\w+)"$/.exec(message)?.[1] ?? "";
  const trouble = tlsTroubleOf(Object.assign(new Error(), { code }));
  return trouble ? `; ${trouble}` : "";
}
