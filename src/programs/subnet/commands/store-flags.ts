/** flanneld's flags for reaching etcd, which every subnet command takes. */
import { readTlsFiles } from "#cli/open-client";
import { FlagError, type Flags, type FlagSpec, pathFlag, textFlag } from "#cli";
import { type ClientOptions, connect } from "#client";
import { DEFAULT_PREFIX, EtcdStore } from "#subnet-store";

/** A short timeout, so that the client soon redials a store that has come back. */
const CONNECT_TIMEOUT_MS = 2_000;
const CALL_TIMEOUT_MS = 5_000;

export const STORE_FLAGS: readonly FlagSpec[] = [
  {
    name: "etcd-endpoints",
    kind: "list",
    initial: "http://127.0.0.1:4001,http://127.0.0.1:2379",
    help: "comma-separated etcd endpoints",
  },
  textFlag("etcd-prefix", DEFAULT_PREFIX, "key prefix of the network"),
  pathFlag("etcd-cafile", "", "CA bundle for verifying etcd's certificates"),
  pathFlag("etcd-certfile", "", "client certificate"),
  pathFlag("etcd-keyfile", "", "private key for --etcd-certfile"),
  textFlag("etcd-username", "", "etcd user name"),
  textFlag("etcd-password", "", "password for --etcd-username"),
];

/** Creates the store's client without sending a request. The caller must close the store. */
export function openStore(flags: Flags): EtcdStore {
  const endpoints = flags.list("etcd-endpoints").filter((endpoint) => endpoint !== "");
  if (endpoints.length === 0) throw new FlagError("--etcd-endpoints is empty");
  const name = flags.text("etcd-username");
  const options: ClientOptions = {
    endpoints,
    tls: readTlsFiles({
      ca: flags.text("etcd-cafile"),
      cert: flags.text("etcd-certfile"),
      key: flags.text("etcd-keyfile"),
    }),
    user: name === "" ? undefined : { name, password: flags.text("etcd-password") },
    timeoutMs: CALL_TIMEOUT_MS,
    connectTimeoutMs: CONNECT_TIMEOUT_MS,
    userAgent: "holdfast-subnet",
  };
  return new EtcdStore(() => connect({ ...options, likeEtcdctl: true }), flags.text("etcd-prefix"));
}

export async function withStore(
  flags: Flags,
  use: (store: EtcdStore) => Promise<void>,
): Promise<void> {
  const store = openStore(flags);
  try {
    await use(store);
  } finally {
    store.close();
  }
}
