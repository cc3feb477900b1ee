/**
 * npm's etcd3, with a deadline and otherwise the defaults. ../libraries/program.ts has the line
 * protocol, and ../libraries/etcd-library.ts the commands.
 */
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { Etcd3, type IOptions } from "etcd3";
import { ConnectionPool } from "etcd3/lib/connection-pool.js";

const { ENDPOINTS, DEADLINE_MS, LOGIN, CA_FILE, CERT_FILE, KEY_FILE } = process.env;
const hosts = ENDPOINTS!.split(",");
const options: IOptions = {
  hosts,
  defaultCallOptions: ({ isStream }) =>
    isStream ? {} : { deadline: Date.now() + Number(DEADLINE_MS) },
};
if (LOGIN) {
  const [username = "", password = ""] = LOGIN.split(":");
  options.auth = { username, password };
}
if (CA_FILE) {
  options.credentials = {
    rootCertificate: readFileSync(CA_FILE),
    certChain: readFileSync(CERT_FILE!),
    privateKey: readFileSync(KEY_FILE!),
  };
  // Node.js refuses an IP address as the TLS server name.
  options.grpcOptions = { "grpc.ssl_target_name_override": "localhost" };
}
// Streams are opened on the last endpoint. Trying the others, which refuse until then, would open
// their circuit breakers, and etcd3 can hang if a half-open one meets an expired token.
ConnectionPool.deterministicOrder = true;
const client = new Etcd3(options);
// Logins read this array later, from its start.
hosts.reverse();

function run(id: string, command: string, key: string, argument: string): Promise<unknown> {
  if (command === "put") return client.put(key).value(argument).exec();
  if (command === "get") {
    ConnectionPool.deterministicOrder = false;
    return client.get(key).exec();
  }
  const onHeld = (): void => console.log(`${id} data held`);
  return new Promise((_, reject) => {
    if (command === "watch") {
      const watcher = client.namespace("").watch().key(key).watcher().on("error", reject);
      watcher.on("put", (pair) =>
        console.log(`${id} data ${pair.mod_revision} ${pair.value.toString()}`),
      );
    } else if (command === "lease") {
      const lease = client.lease(Number(argument)).on("lost", reject);
      lease.put(key).value("").exec().then(onHeld, reject);
    } else {
      // Its locks cannot wait. Its elections work as etcd's locks do, and add this prefix.
      const election = client.election(key.replace("election/", ""), Number(argument));
      election.campaign("").on("elected", onHeld).on("error", reject);
    }
  });
}

for await (const line of createInterface(process.stdin)) {
  const [id = "", command = "", key = "", argument = ""] = line.split(" ");
  run(id, command, key, argument).then(
    () => console.log(`${id} done`),
    (error: unknown) => console.log(`${id} error ${String(error).replaceAll("\n", " ")}`),
  );
}
process.exit();
