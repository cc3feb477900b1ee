/** Flags for bootstrapping a cluster and changing its membership. */
import type { FlagSpecs } from "./spec.ts";

const NO_V2_DISCOVERY =
  "v2 discovery is not supported; bootstrap with --discovery-endpoints or --initial-cluster";
const REFUSED_AT_FIRST_START = `${NO_V2_DISCOVERY}. A first start with this flag is refused`;

export const CLUSTERING_FLAGS = {
  "advertise-client-urls": {
    kind: "urls",
    agreement: "none",
    default: "http://localhost:2379",
    help: "Client URLs of this member to publish in the member list.",
  },
  "initial-advertise-peer-urls": {
    kind: "urls",
    agreement: "none",
    default: "http://localhost:2380",
    help:
      "Peer URLs at which other members reach this one. With the cluster token they determine " +
      "the member ID.",
  },
  "initial-cluster": {
    kind: "string",
    agreement: "none",
    default: "default=http://localhost:2380",
    help:
      "Members to bootstrap with, as name=peerURL,name=peerURL. Repeat a name for each of its " +
      "URLs. Only used at the first start.",
  },
  "initial-cluster-state": {
    kind: "string",
    agreement: "none",
    default: "new",
    help:
      'new to bootstrap a cluster, or existing to join one after "member add". Only used at the ' +
      "first start.",
  },
  "initial-cluster-token": {
    kind: "string",
    agreement: "none",
    default: "etcd-cluster",
    help:
      "Token from which the cluster ID and member IDs are derived. Use a different one for each " +
      "cluster.",
  },
  "strict-reconfig-check": {
    kind: "bool",
    agreement: "value",
    default: "true",
    help: "Reject membership changes that would cause a loss of quorum.",
    setting: "strictReconfig",
  },
  "pre-vote": {
    kind: "bool",
    agreement: "value",
    default: "true",
    help:
      "Use Raft's pre-vote phase, so that a member that rejoins after a partition does not " +
      "disrupt the leader.",
    setting: "preVote",
  },
  "max-learners": {
    kind: "int",
    agreement: "value",
    default: "1",
    help: "Maximum number of learners in the cluster.",
    setting: "learnersMax",
  },
  "discovery-srv": {
    kind: "string",
    agreement: "none",
    help:
      "DNS domain whose SRV records _etcd-server-ssl._tcp and _etcd-server._tcp list the initial " +
      "members. Replaces --initial-cluster.",
  },
  "discovery-srv-name": {
    kind: "string",
    agreement: "none",
    help:
      "Suffix of the SRV service names, as in _etcd-server-SUFFIX._tcp, for several clusters in " +
      "one domain.",
  },
  "discovery-token": {
    kind: "string",
    agreement: "none",
    help: "Token of the cluster to bootstrap through a v3 discovery service.",
  },
  "discovery-endpoints": {
    kind: "list",
    agreement: "none",
    help:
      "Endpoints of the v3 discovery service. Replaces --initial-cluster. Only used at the first " +
      "start.",
  },
  "discovery-dial-timeout": {
    kind: "duration",
    agreement: "none",
    default: "2s",
    help: "Timeout for connecting to the discovery service.",
  },
  "discovery-request-timeout": {
    kind: "duration",
    agreement: "none",
    default: "5s",
    help: "Timeout for a request to the discovery service.",
  },
  "discovery-keepalive-time": {
    kind: "duration",
    agreement: "none",
    default: "2s",
    help: "Interval between keepalive pings to the discovery service.",
  },
  "discovery-keepalive-timeout": {
    kind: "duration",
    agreement: "none",
    default: "6s",
    help: "Timeout for a keepalive ping to the discovery service.",
  },
  "discovery-insecure-transport": {
    kind: "bool",
    agreement: "none",
    default: "true",
    help: "Connect to the discovery service without TLS.",
  },
  "discovery-insecure-skip-tls-verify": {
    kind: "bool",
    agreement: "none",
    default: "false",
    help: "Do not verify the discovery service's certificate.",
  },
  "discovery-cert": {
    kind: "string",
    agreement: "none",
    help: "Path of the client certificate for the discovery service.",
  },
  "discovery-key": {
    kind: "string",
    agreement: "none",
    help: "Path of the client key for the discovery service.",
  },
  "discovery-cacert": {
    kind: "string",
    agreement: "none",
    help: "Path of the CA bundle that verifies the discovery service's certificate.",
  },
  "discovery-user": {
    kind: "string",
    agreement: "none",
    help: "User name, or user:password, for the discovery service.",
  },
  "discovery-password": {
    kind: "string",
    agreement: "none",
    help: "Password for the discovery service.",
  },
  "discovery-fallback": {
    kind: "string",
    agreement: "none",
    default: "exit",
    help: "What to do when v2 discovery finds the cluster full: exit or proxy.",
    ignored: NO_V2_DISCOVERY,
  },
  discovery: {
    kind: "string",
    agreement: "none",
    help: "URL of a v2 discovery service to bootstrap with.",
    untilMinor: 6,
    ignored: REFUSED_AT_FIRST_START,
  },
  "discovery-proxy": {
    kind: "string",
    agreement: "none",
    help: "HTTP proxy for the v2 discovery service.",
    untilMinor: 6,
    ignored: NO_V2_DISCOVERY,
  },
} as const satisfies FlagSpecs;
