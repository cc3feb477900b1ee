/** Issues client certificates for a command-line tool from the secret in --cluster-secret-file. */
import type { TlsOptions } from "#client";
import { printAll, STDERR } from "#host/print";
import { badArgs } from "../exit.ts";

type Credentials = Pick<TlsOptions, "ca" | "cert" | "key">;
type Source = () => Promise<Credentials>;

/**
 * Returns a function that issues TLS credentials for `user`, which may be "", from the cluster
 * secret at `path`. A CA, certificate or key in `files` replaces the issued value. The function
 * reads the secret on its first call, and rejects with CliError if that fails.
 */
export function secretCredentials(path: string, user: string, files: Credentials): Source {
  let opened: Promise<Source> | undefined;
  let last: { own: Credentials; merged: Credentials } | undefined;
  return async () => {
    opened ??= open(path, user);
    const own = await (await opened)();
    if (last?.own !== own) {
      const { ca = own.ca, cert = own.cert, key = own.key } = files;
      last = { own, merged: { ca, cert, key } };
    }
    return last.merged;
  };
}

async function open(path: string, user: string): Promise<Source> {
  const { followSecret } = await import("#host/pki");
  const warn = (text: string): void => printAll(STDERR, `warning: ${text}\n`);
  return await followSecret(path, user, warn).catch((error: Error) => {
    throw badArgs(error.message);
  });
}
