/** Recognizes TLS failures, which often mean wrong client flags rather than an unhealthy server. */

/** OpenSSL's codes for a server certificate that does not chain to a trusted CA. */
const UNKNOWN_CA = /SELF_SIGNED_CERT|UNABLE_TO_GET_ISSUER|UNABLE_TO_VERIFY_LEAF|UNTRUSTED/;
/** Alerts that a server sends when the client's certificate is missing or untrusted. */
const REFUSED_BY_SERVER = /_ALERT_(.*CERTIFICATE|UNKNOWN_CA|HANDSHAKE_FAILURE|ACCESS_DENIED)/;
/** The server's certificate is invalid, for example expired or issued for another name. */
const NOT_VALID = /^CERT_|ALTNAME_INVALID/;

/** Advice for a TLS error: a flag to pass, or the certificate's fault. Otherwise undefined. */
export function tlsProblemOf(error: Error & { code?: string }): string | undefined {
  const code = error.code ?? "";
  if (UNKNOWN_CA.test(code)) {
    return "its certificate is not trusted; pass its --cluster-secret-file, or its CA with --cacert";
  }
  if (REFUSED_BY_SERVER.test(code)) {
    return "it requires a trusted client certificate; pass --cluster-secret-file, or --cert and --key";
  }
  return NOT_VALID.test(code) ? error.message : undefined;
}

/** A hint to append to a failed call's message, which ends with the connection's error code. */
export function tlsHintOf(message: string): string {
  // A TLS port closes plaintext connections.
  if (message.endsWith('"connection lost"')) {
    return "; if it uses TLS, pass --cluster-secret-file, or use an https:// endpoint with --cacert, --cert and --key";
  }
  const code = /(\w+)"$/.exec(message)?.[1] ?? "";
  const problem = tlsProblemOf(Object.assign(new Error(), { code }));
  return problem ? `; ${problem}` : "";
}
