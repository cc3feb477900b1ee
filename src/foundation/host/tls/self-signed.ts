/** Keeps the self-signed certificate of `--auto-tls` (TL-05) in a directory. */
import { X509Certificate } from "node:crypto";
import { mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import type { Logger } from "#io";
import type { SelfSignedOptions } from "../pki/x509.ts";
import { replaceFile } from "../files/replace-file.ts";

const RENEWAL_MARGIN_MS = 2 * 3_600_000;

export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

/**
 * Returns the paths of the certificate and key in `directory`. Generates them first if they are
 * missing or expire within two hours. Clients may have pinned the certificate, so it is not renewed
 * any earlier. Call this at least once an hour.
 */
export async function keepSelfSigned(
  directory: string,
  options: SelfSignedOptions & { readonly logger?: Logger },
): Promise<CertificateFiles> {
  const files = { certFile: join(directory, "cert.pem"), keyFile: join(directory, "key.pem") };
  try {
    const [cert] = await Promise.all([readFile(files.certFile), readFile(files.keyFile)]);
    if (!expiresBefore(cert, options.now.getTime() + RENEWAL_MARGIN_MS)) return files;
    options.logger?.warn("self-signed certificate has expired or is about to; renewing it", {
      "cert-file": files.certFile,
    });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const { makeSelfSigned } = await import("../pki/x509.ts");
  const { cert, key } = makeSelfSigned(options);
  // Write the certificate last. After a crash in between, a missing certificate makes the next
  // start regenerate both files.
  replaceFile(files.keyFile, key, { mode: 0o600 });
  replaceFile(files.certFile, cert, { mode: 0o600 });
  return files;
}

function expiresBefore(pem: Buffer, timeMs: number): boolean {
  try {
    return Date.parse(new X509Certificate(pem).validTo) < timeMs;
  } catch {
    // Do not replace an unparsable certificate. Loading it later fails with an error that gives the
    // file's name.
    return false;
  }
}
