/** The flags that only `holdfast agent` takes. */
import type { FlagSpecs } from "./spec.ts";

export const AGENT_FLAGS = {
  join: {
    kind: "list",
    agreement: "none",
    help:
      "Where to find the other hosts: peer URLs, host names or addresses with an optional port, " +
      "or srv+NAME for DNS SRV records. Some may be down, or be this host. The flag may be " +
      "repeated.",
    accumulates: true,
  },
  size: {
    kind: "uint",
    agreement: "none",
    default: "0",
    help:
      "Number of voters; further hosts stand by. It is stored in the cluster at the first start, " +
      "and `holdfast ctl fleet resize` changes it. 0 means 3, or --bootstrap-expect or the " +
      "present number of voters if that is more.",
  },
  "voter-zones": {
    kind: "list",
    agreement: "none",
    help:
      "Zones (--zone) whose hosts may vote. Every other host runs a replica, and never creates " +
      "the cluster. It is stored in the cluster once, and `holdfast ctl fleet voter-zones` " +
      "changes it. The flag may be repeated.",
    accumulates: true,
  },
  "bootstrap-expect": {
    kind: "uint",
    agreement: "none",
    default: "0",
    help:
      "Create the cluster once this many empty hosts with this flag see each other, and every " +
      "host of --join has responded without data. Use more than half of the hosts. 0 means only " +
      "join.",
  },
  "bootstrap-hosts": {
    kind: "list",
    agreement: "none",
    help:
      "Names (--name) of the only hosts that may create the cluster; all others only join. By " +
      "default every host with --bootstrap-expect may. The flag may be repeated.",
    accumulates: true,
  },
  "host-id": {
    kind: "string",
    agreement: "none",
    help:
      "Identifies the machine; it gets at most one member. The default is derived from " +
      "/etc/machine-id, or else is the host name.",
  },
  "dead-after": {
    kind: "duration",
    agreement: "value",
    default: "60s",
    help: "Time after which a voter that is down is replaced.",
    positive: true,
  },
  "advertise-address": {
    kind: "string",
    agreement: "none",
    help:
      "Address or name of this host, for the URL flags that are not set (ports 2379 and 2380). " +
      "The default is the local address that --join lists, or else the source address of the " +
      "route to those hosts.",
  },
} as const satisfies FlagSpecs;
