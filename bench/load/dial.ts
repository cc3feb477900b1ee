/** Opens the load's sockets on loopback: plain ones, or with mutual TLS after `useClientTls`. */
import { readFileSync } from "node:fs";
import { connect, type OnReadOpts, type Socket } from "node:net";
import { connect as connectTls, createSecureContext, type SecureContext } from "node:tls";

export interface TlsFiles {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

let tls: { readonly files: TlsFiles; readonly context: SecureContext } | undefined;

/** Applies to all later connections of this process and of the generators that it starts. */
export function useClientTls(files: TlsFiles): void {
  const context = createSecureContext({
    ca: readFileSync(files.caFile),
    cert: readFileSync(files.certFile),
    key: readFileSync(files.keyFile),
  });
  tls = { files, context };
}

export function clientTlsFiles(): TlsFiles | undefined {
  return tls?.files;
}

/** Calls `onConnect` when the socket can carry HTTP/2, which with TLS is after the handshake. */
export function dial(port: number, onread: OnReadOpts, onConnect: () => void): Socket {
  const options = { host: "127.0.0.1", port, onread };
  const socket =
    tls === undefined
      ? connect(options, onConnect)
      : connectTls({ ...options, secureContext: tls.context, ALPNProtocols: ["h2"] }, onConnect);
  return socket.setNoDelay(true);
}
