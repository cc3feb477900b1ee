/** `--tls`: certificates for one run, and the flags that make a server require them. */
import { Pki } from "../test/support/harness/pki.ts";
import { type TlsFiles, useClientTls } from "./load/dial.ts";
import type { ServerProgram } from "./targets.ts";

/** Issues certificates, switches all clients to TLS, and returns the servers' files. */
export function setUpTls(): TlsFiles {
  const pki = new Pki();
  useClientTls({ caFile: pki.caFile, ...pki.issue("client") });
  return { caFile: pki.caFile, ...pki.issue("member") };
}

/** The same program with mutual TLS for clients and peers. */
export function withTls(program: ServerProgram, files: TlsFiles): ServerProgram {
  const flags = ["--", "--peer-"].flatMap((prefix) => [
    `${prefix}cert-file=${files.certFile}`,
    `${prefix}key-file=${files.keyFile}`,
    `${prefix}trusted-ca-file=${files.caFile}`,
    `${prefix}client-cert-auth=true`,
  ]);
  return { ...program, scheme: "https", args: [...program.args, ...flags] };
}
