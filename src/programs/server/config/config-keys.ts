/** The keys of the configuration file that are not the name of a flag. */

/** A key that takes effect in etcd. Ignoring it would be unsafe, so a value for it is refused. */
export class Unsupported {
  readonly advice: string;

  constructor(advice: string) {
    this.advice = advice;
  }
}

const instead = (key: string): Unsupported => new Unsupported(`use "${key}"`);
const NO_CLIENT_NAMES = new Unsupported(
  'limit clients with "allowed-hostname", or enable authentication',
);

/** A section of the file. Maps each key, in lower case, to its flag's name or to a section. */
export interface Section {
  readonly [key: string]: string | Section | Unsupported;
}

export const NESTED: Section = {
  "client-transport-security": {
    "cert-file": "cert-file",
    "key-file": "key-file",
    "client-cert-file": "client-cert-file",
    "client-key-file": "client-key-file",
    "client-cert-auth": "client-cert-auth",
    "trusted-ca-file": "trusted-ca-file",
    "auto-tls": "auto-tls",
    "allowed-hostname": "client-cert-allowed-hostname",
    "allowed-hostnames": "client-cert-allowed-hostname",
    "allowed-cn": NO_CLIENT_NAMES,
    "crl-file": "client-crl-file",
  },
  "peer-transport-security": {
    "cert-file": "peer-cert-file",
    "key-file": "peer-key-file",
    "client-cert-file": "peer-client-cert-file",
    "client-key-file": "peer-client-key-file",
    "client-cert-auth": "peer-client-cert-auth",
    "trusted-ca-file": "peer-trusted-ca-file",
    "auto-tls": "peer-auto-tls",
    "allowed-cn": "peer-cert-allowed-cn",
    "allowed-cns": "peer-cert-allowed-cn",
    "allowed-hostname": "peer-cert-allowed-hostname",
    "allowed-hostnames": "peer-cert-allowed-hostname",
    "crl-file": "peer-crl-file",
    "skip-client-san-verification": "peer-skip-client-san-verification",
  },
  "socket-options": {
    "reuse-port": "socket-reuse-port",
    "reuse-address": "socket-reuse-address",
  },
  "discovery-config": {
    token: "discovery-token",
    client: {
      endpoints: "discovery-endpoints",
      "dial-timeout": "discovery-dial-timeout",
      "request-timeout": "discovery-request-timeout",
      "keepalive-time": "discovery-keepalive-time",
      "keepalive-timeout": "discovery-keepalive-timeout",
      secure: {
        cert: "discovery-cert",
        key: "discovery-key",
        cacert: "discovery-cacert",
        "insecure-transport": "discovery-insecure-transport",
        "insecure-skip-tls-verify": "discovery-insecure-skip-tls-verify",
      },
      auth: { username: "discovery-user", password: "discovery-password" },
    },
    // Holdfast also accepts the flag names as keys in this section. etcd does not.
    "discovery-token": "discovery-token",
    "discovery-endpoints": "discovery-endpoints",
    "discovery-dial-timeout": "discovery-dial-timeout",
    "discovery-request-timeout": "discovery-request-timeout",
    "discovery-keepalive-time": "discovery-keepalive-time",
    "discovery-keepalive-timeout": "discovery-keepalive-timeout",
    "discovery-insecure-transport": "discovery-insecure-transport",
    "discovery-insecure-skip-tls-verify": "discovery-insecure-skip-tls-verify",
    "discovery-cert": "discovery-cert",
    "discovery-key": "discovery-key",
    "discovery-cacert": "discovery-cacert",
    "discovery-user": "discovery-user",
    "discovery-password": "discovery-password",
  },
  // etcd also fills the fields of its Go structure that have no key, by their names. That is its
  // only way to take a CRL from a file. It overwrites the fields that are not listed here.
  clienttlsinfo: {
    crlfile: "client-crl-file",
    allowedhostname: "client-cert-allowed-hostname",
    allowedcn: NO_CLIENT_NAMES,
    ciphersuites: instead("cipher-suites"),
  },
  peertlsinfo: {
    crlfile: "peer-crl-file",
    allowedhostname: "peer-cert-allowed-hostname",
    allowedcn: "peer-cert-allowed-cn",
    ciphersuites: instead("cipher-suites"),
  },
  listenpeerurls: instead("listen-peer-urls"),
  listenclienturls: instead("listen-client-urls"),
  listenclienthttpurls: instead("listen-client-http-urls"),
  listenmetricsurls: instead("listen-metrics-urls"),
  advertisepeerurls: instead("initial-advertise-peer-urls"),
  advertiseclienturls: instead("advertise-client-urls"),
  hostwhitelist: instead("host-whitelist"),
};

/** Flags that etcd does not read from a file, though its sample file has discovery-fallback. */
export const NOT_IN_FILES: ReadonlySet<string> = new Set([
  "config-file",
  "version",
  "discovery-fallback",
]);
