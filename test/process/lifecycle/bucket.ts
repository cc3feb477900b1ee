/** The backups' bucket: MinIO behind the harness's fault injector, and an HTTPS proxy. */
import { once } from "node:events";
import { chmodSync, readFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { dirname } from "node:path";
import { TLSSocket } from "node:tls";
import { Pki } from "../../support/harness/pki.ts";
import { s3Env, startS3, startS3Proxy } from "../../support/harness/s3.ts";

const OPERATOR = "10.0.0.254";
const PROXY_PORT = 3128;
/** Only the proxy knows this name. */
const NAME = "bucket.test";

export type Bucket = Awaited<ReturnType<typeof startBucket>>;

export async function startBucket() {
  const server = await startS3();
  const name = await server.createBucket();
  const front = await startS3Proxy(server.url, OPERATOR);
  const pki = new Pki();
  chmodSync(dirname(pki.caFile), 0o755);
  const { certFile, keyFile } = pki.issue("bucket", [NAME]);
  const tls = { isServer: true, cert: readFileSync(certFile), key: readFileSync(keyFile) };
  const sockets = new Set<Socket>();
  let mode: "works" | "resets" | "hangs" = "works";

  const tunnel = (socket: Socket): void => {
    if (mode === "hangs") return;
    if (mode === "resets") {
      socket.write("HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n");
      return void setTimeout(() => socket.destroyed || socket.resetAndDestroy(), 100);
    }
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    const client = new TLSSocket(socket, tls);
    const target = connect(Number(new URL(front.url).port), OPERATOR);
    client.on("error", () => target.destroy()).on("close", () => target.destroy());
    target.on("error", () => client.destroy());
    client.pipe(target).pipe(client);
  };
  const proxy = createServer((socket) => {
    sockets.add(socket);
    socket.on("error", () => socket.destroy()).on("close", () => sockets.delete(socket));
    socket.once("data", () => tunnel(socket));
  });
  await once(proxy.listen(PROXY_PORT, OPERATOR), "listening");

  return {
    /** The operator's own way to the bucket, which has no faults. */
    env: server.env,
    memberEnv: (hasProxy: boolean): Readonly<Record<string, string>> => {
      if (!hasProxy) return front.env;
      const HTTPS_PROXY = `http://${OPERATOR}:${PROXY_PORT}`;
      return { ...s3Env(`https://${NAME}`), AWS_CA_BUNDLE: pki.caFile, HTTPS_PROXY };
    },
    front,
    setProxy(next: typeof mode): void {
      mode = next;
      for (const socket of sockets) socket.destroy();
    },
    keys: () => server.keys(name),
    /** Deletes the objects under a prefix. */
    async delete(prefix: string): Promise<void> {
      for (;;) {
        const keys = (await server.keys(name)).filter((key) => key.startsWith(prefix));
        for (const key of keys) {
          await server.call("DELETE", `/${name}/${encodeURI(key).replaceAll(":", "%3A")}`);
        }
        if (keys.length < 1_000) return;
      }
    },
  };
}
