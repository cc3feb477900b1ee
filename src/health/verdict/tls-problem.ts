/** Recognizes TLS failures, which often mean wrong client flags rather than an unhealthy server. */

/** OpenSSL's codes for a server certificate that does not chain to a trusted CA. */
const UNKNOWN_CA = /SELF_SIGNED_CERT|UNABLE_TO_GET_ISSUER|UNABLE_TO_VERIFY_LEAF|UNTRUSTED/;
/** Alerts that a server sends when the client's certificate is missing or untrusted. */
const REFUSED_BY_SERVER = /_ALERT_(.*CERTIFICATE|UNKNOWN_CA|HANDSHAKE_FAILURE|ACCESS_DENIED)/;
/** The server's certificate is invalid, for example expired or issued for another name. */
const NOT_VALID = /^CERT_|ALTNAME_INVALID/;
/** The server answered the handshake in plain text. */
const NOT_TLS = /WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/;
/** The server closed the connection without a TLS alert. */
const CLOSED = "EOF";
/** A certificate is expired or not yet valid. Either the certificate or a clock is wrong. */
const OUT_OF_DATE = /^CERT_(HAS_EXPIRED|NOT_YET_VALID)$/;
const OWN_OUT_OF_DATE = /_ALERT_CERTIFICATE_EXPIRED/;
const COMPARE_CLOCKS = "compare its host's clock with this one (`date -u`)";

/**
 * Returns advice for a TLS error: which flag to pass, or what is wrong with a certificate. Returns
 * undefined for any other error.
 */
export function tlsProblemOf(error: Error & { code?: string }): string | undefined {
  const code = error.code ?? "";
  if (UNKNOWN_CA.test(code)) {
    const remedy = "pass its --cluster-secret-file, or its CA with --cacert";
    return `its certificate is not trusted; ${remedy}`;
  }
  if (OUT_OF_DATE.test(code)) {
    return (
      `its certificate is not valid at this time; ${COMPARE_CLOCKS} and, if both are right, ` +
      "replace its certificate"
    );
  }
  if (OWN_OUT_OF_DATE.test(code)) {
    return (
      `it rejects your certificate as expired; ${COMPARE_CLOCKS} and, if both are ` +
      "right, renew yours"
    );
  }
  if (REFUSED_BY_SERVER.test(code)) {
    return (
      "it requires a trusted client certificate; pass " +
      "--cluster-secret-file, or --cert and --key"
    );
  }
  if (!NOT_VALID.test(code) || error.message === "") return undefined;
  return `replace its certificate, which is not valid: ${error.message}`;
}

/**
 * Returns TLS advice for a call that failed to connect, or undefined if the error does not suggest
 * a TLS problem.
 */
export function tlsRemedyOf(error: unknown): string | undefined {
  if (error instanceof AggregateError) return error.errors.map(tlsRemedyOf).find(Boolean);
  return (error as { connectionCodes?: readonly string[] }).connectionCodes
    ?.map(remedyOf)
    .find(Boolean);
}

function remedyOf(code: string): string | undefined {
  // A closed connection has several possible causes, so list them all. A TLS port closes a
  // connection that is plaintext or has a refused certificate, and a host without a member closes
  // every gRPC connection.
  if (code === CLOSED) {
    return (
      "if it uses TLS, pass --cluster-secret-file, or use an https:// endpoint with --cacert, " +
      "--cert and --key; if you did, the certificate may be revoked or expired, or a clock " +
      "wrong: see the reason of 'rejected connection' in the server's log; if it is a fleet's " +
      "standby or drained host, it serves no requests: add the other hosts to --endpoints"
    );
  }
  if (NOT_TLS.test(code)) {
    return (
      "the port does not use TLS; use an http:// endpoint, or change " +
      "the server's URLs to https"
    );
  }
  const problem = tlsProblemOf(Object.assign(new Error(), { code }));
  if (!UNKNOWN_CA.test(code)) return problem;
  return (
    `${problem}; if you did, your file is for another cluster or from before a rotation: copy ` +
    "the secret file from a host, or issue new files with `holdfast pki client`"
  );
}

/** A hint to append to a failed call's message. */
export function tlsHintOf(error: unknown): string {
  const remedy = tlsRemedyOf(error);
  return remedy === undefined ? "" : `; ${remedy}`;
}
