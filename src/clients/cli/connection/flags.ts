/**
 * etcdctl's connection, TLS and authentication flags, for every command that talks to a cluster.
 */
import {
  countFlag,
  goDurationFlag,
  type FlagSpec,
  pathFlag,
  switchFlag,
  textFlag,
} from "../flag-spec.ts";

/** The connection flags. `openClient` in open-client.ts builds a client from their values. */
export const CONNECTION_FLAGS: readonly FlagSpec[] = [
  textFlag("auth-jwt-token", "", "JWT to authenticate with, instead of --user and --password"),
  pathFlag("cacert", "", "CA bundle for verifying server certificates"),
  pathFlag("cert", "", "client certificate"),
  pathFlag("cluster-secret-file", "", "cluster secret; connects with TLS as root, or as --user"),
  goDurationFlag("command-timeout", "5s", "timeout for short requests, excluding the dial timeout"),
  goDurationFlag("dial-timeout", "2s", "timeout for establishing a connection"),
  { ...textFlag("discovery-srv", "", "domain whose SRV records list the endpoints"), short: "d" },
  textFlag("discovery-srv-name", "", "service name to query in DNS discovery"),
  {
    name: "endpoints",
    kind: "list",
    initial: "127.0.0.1:2379",
    help: "comma-separated servers, as host:port or URLs",
  },
  {
    ...switchFlag("insecure-discovery", "accept discovered endpoints without TLS"),
    initial: "true",
  },
  switchFlag("insecure-skip-tls-verify", "do not verify server certificates (for testing only)"),
  {
    ...switchFlag("insecure-transport", "use no TLS unless an endpoint or certificate requires it"),
    initial: "true",
  },
  goDurationFlag(
    "keepalive-time",
    "2s",
    "idle time before a keepalive ping; raised to at least 10s",
  ),
  goDurationFlag("keepalive-timeout", "6s", "timeout for the response to a keepalive ping"),
  pathFlag("key", "", "private key for --cert"),
  countFlag("max-recv-bytes", 0, "maximum response size in bytes; 0 means 2 GiB"),
  countFlag("max-request-bytes", 0, "maximum request size in bytes; 0 means 2 MiB"),
  textFlag("password", "", "password for --user, which must then be a name only"),
  textFlag("user", "", "name[:password]; prompts for a missing password"),
];
