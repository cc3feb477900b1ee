/** `version`: prints the client's version, not a server's. */
import { etcdVersionOf } from "#host/etcd-version";
import type { Command } from "../command.ts";

export const version: Command = {
  usage: "",
  examples: [{ line: "etcdctl version", says: "print the versions of etcdctl and its API" }],
  flags: [],
  run: async (context) => {
    const { minor } = context;
    context.out(`etcdctl version: ${etcdVersionOf(minor)}\nAPI version: 3.${minor}\n`);
  },
};
