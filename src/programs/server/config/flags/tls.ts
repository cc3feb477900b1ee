/** Flags for TLS towards clients and between members. */
import type { FlagSpecs } from "./spec.ts";

export const TLS_FLAGS = {
  "cluster-secret-file": {
    kind: "string",
    agreement: "effect",
    path: "input",
    help:
      "Path of the secret from `holdfast pki init`. It turns on mutual TLS on the peer and " +
      "client ports, and makes the default URLs https. A port with its own certificate flags " +
      "uses those, but the secret still verifies clients unless --trusted-ca-file or " +
      "--client-cert-auth=false is set. It is reread when it changes.",
  },
  "tls-san": {
    kind: "list",
    agreement: "none",
    help:
      "Further host names and IP addresses for the certificate from --cluster-secret-file, such " +
      "as a load balancer's. The host's own names and addresses, and those in its URLs, are " +
      "always included. The flag may be repeated.",
    accumulates: true,
  },
  "tls-transition": {
    kind: "bool",
    agreement: "none",
    default: "false",
    help:
      "Accept both --cluster-secret-file and what the other flags set up, be it plain text or " +
      "other certificates. It moves a running cluster to the secret, or back; remove it " +
      "afterwards.",
  },
  "cert-file": {
    kind: "string",
    agreement: "presence",
    path: "input",
    help:
      "Path of the PEM certificate, with its chain, presented to clients. It is reloaded when it " +
      "changes.",
  },
  "key-file": {
    kind: "string",
    agreement: "none",
    path: "input",
    help: "Path of the unencrypted PEM private key for --cert-file.",
  },
  "trusted-ca-file": {
    kind: "string",
    agreement: "effect",
    path: "input",
    help:
      "Path of the PEM bundle of CAs that sign client certificates. If set, clients must present " +
      "a certificate.",
  },
  "client-cert-auth": {
    kind: "bool",
    agreement: "value",
    default: "false",
    help:
      "Require a client certificate signed by a CA in --trusted-ca-file. Without that file, it " +
      "must be signed by --cluster-secret-file, which turns this flag on, or else by a CA in the " +
      "system's trust store.",
  },
  "client-crl-file": {
    kind: "string",
    agreement: "presence",
    path: "input",
    help:
      "Path of a certificate revocation list, PEM or DER, checked against client certificates " +
      "and their chains.",
  },
  "client-cert-allowed-hostname": {
    kind: "list",
    agreement: "value",
    help:
      "Accept only client certificates whose subject alternative names match one of these host " +
      "names or IP addresses.",
  },
  "client-cert-file": {
    kind: "string",
    agreement: "none",
    path: "input",
    help: "Path of the certificate for the server's connections to its own client port.",
    ignored: "Holdfast makes no client connections to itself",
  },
  "client-key-file": {
    kind: "string",
    agreement: "none",
    path: "input",
    help: "Path of the private key for --client-cert-file.",
    ignored: "Holdfast makes no client connections to itself",
  },
  "auto-tls": {
    kind: "bool",
    agreement: "value",
    default: "false",
    help: "Serve clients with a generated self-signed certificate if --cert-file is not set.",
  },
  "self-signed-cert-validity": {
    kind: "uint",
    agreement: "none",
    default: "1",
    help: "Validity in years of the certificates that --auto-tls and --peer-auto-tls generate.",
    zeroIsDefault: true,
  },
  "cipher-suites": {
    kind: "list",
    agreement: "value",
    help:
      "TLS 1.2 cipher suites to allow, by their Go names, such as " +
      "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256.",
  },
  "tls-min-version": {
    kind: "string",
    agreement: "value",
    default: "TLS1.2",
    help: "Lowest TLS version to allow: TLS1.2 or TLS1.3.",
  },
  "tls-max-version": {
    kind: "string",
    agreement: "value",
    help: "Highest TLS version to allow: TLS1.2 or TLS1.3. By default the newest.",
  },
  "peer-cert-file": {
    kind: "string",
    agreement: "presence",
    path: "input",
    help:
      "Path of the PEM certificate, with its chain, presented to other members. It is reloaded " +
      "when it changes.",
  },
  "peer-key-file": {
    kind: "string",
    agreement: "none",
    path: "input",
    help: "Path of the unencrypted PEM private key for --peer-cert-file.",
  },
  "peer-trusted-ca-file": {
    kind: "string",
    agreement: "effect",
    path: "input",
    help:
      "Path of the PEM bundle of CAs that sign other members' certificates. If set, members that " +
      "connect must present a certificate.",
  },
  "peer-client-cert-auth": {
    kind: "bool",
    agreement: "value",
    default: "false",
    help:
      "Require members that connect to present a certificate signed by a CA in " +
      "--peer-trusted-ca-file, or in the system's trust store if that is not set.",
  },
  "peer-client-cert-file": {
    kind: "string",
    agreement: "none",
    path: "input",
    help:
      "Path of the certificate presented when connecting to other members. By default " +
      "--peer-cert-file.",
  },
  "peer-client-key-file": {
    kind: "string",
    agreement: "none",
    path: "input",
    help: "Path of the private key for --peer-client-cert-file.",
  },
  "peer-cert-allowed-cn": {
    kind: "list",
    agreement: "value",
    help: "Accept only peer certificates with one of these common names.",
  },
  "peer-cert-allowed-hostname": {
    kind: "list",
    agreement: "value",
    help:
      "Accept only peer certificates whose subject alternative names match one of these host " +
      "names or IP addresses.",
  },
  "peer-crl-file": {
    kind: "string",
    agreement: "presence",
    path: "input",
    help:
      "Path of a certificate revocation list, PEM or DER, checked against peer certificates and " +
      "their chains.",
  },
  "peer-auto-tls": {
    kind: "bool",
    agreement: "value",
    default: "false",
    help:
      "Encrypt peer traffic with a generated self-signed certificate if --peer-cert-file is not " +
      "set. Peers are not authenticated.",
  },
  "peer-skip-client-san-verification": {
    kind: "bool",
    agreement: "value",
    default: "false",
    help:
      "Do not check that a connecting member's address matches the subject alternative names of " +
      "its certificate.",
  },
} as const satisfies FlagSpecs;
