/** Certificates for a command-line tool that holds the cluster secret. They are never stored. */
import { Authority, RENEWAL_PERIOD_MS } from "./authority.ts";
import { ClusterSecret } from "./cluster-secret.ts";
import type { Port } from "./derivation.ts";
import type { Credentials } from "./port-credentials.ts";
import type { SecretFile } from "./secret-format.ts";

/**
 * Issues a client certificate with the common name `name`, which may be empty. Returns it with its
 * key and the CA certificates that verify the servers on `port`.
 */
export function toolCredentials(file: SecretFile, port: Port, name: string): Credentials {
  const authority = new Authority(file, port);
  const own = authority.issue({ kind: "transient", name, purposes: ["client"], nowMs: Date.now() });
  return { ...own, ca: authority.trustedCas() };
}

/**
 * Returns a function that supplies credentials for the client port. They are renewed hourly and
 * when the secret file changes; until then the function returns the same object. Throws HostError.
 */
export async function followSecret(
  path: string,
  name: string,
  warn: (text: string) => void,
): Promise<() => Promise<Credentials>> {
  const secret = await ClusterSecret.open(path, {
    info: () => undefined,
    // Drop warnings. They are about revocations, which hosts enforce and tools do not.
    warn: () => undefined,
    error: (message) => warn(`${message}: ${secret.failure}`),
  });
  let last: { file: SecretFile; atMs: number; credentials: Credentials } | undefined;
  return async () => {
    await secret.refresh();
    const { file } = secret;
    if (last?.file !== file || Math.abs(Date.now() - last.atMs) >= RENEWAL_PERIOD_MS) {
      last = { file, atMs: Date.now(), credentials: toolCredentials(file, "client", name) };
    }
    return last.credentials;
  };
}
