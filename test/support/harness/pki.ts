/** A certificate authority for a test, built with the openssl command. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { temporaryDirectory } from "./process.ts";

const KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"];

export interface Pair {
  readonly certFile: string;
  readonly keyFile: string;
}

function alternativeName(address: string): string {
  return `${isIP(address) === 0 ? "DNS" : "IP"}:${address}`;
}

export class Pki {
  readonly #directory = temporaryDirectory("pki");

  constructor() {
    const files = ["-keyout", "ca.key", "-out", "ca.pem"];
    this.#openssl("req", "-x509", ...KEY, "-days", "30", "-subj", "/CN=test-ca", ...files);
  }

  get caFile(): string {
    return join(this.#directory, "ca.pem");
  }

  /** Issues a server and client certificate, valid for 127.0.0.1, localhost and `addresses`. */
  issue(commonName: string, addresses: readonly string[] = [], { days = 30 } = {}): Pair {
    const files = ["-keyout", `${commonName}.key`, "-out", `${commonName}.csr`];
    this.#openssl(
      "req",
      ...KEY,
      "-subj",
      commonName === "" ? "/O=nameless" : `/CN=${commonName}`,
      ...files,
    );
    const extensions = join(this.#directory, `${commonName}.ext`);
    const names = ["IP:127.0.0.1", "DNS:localhost", ...addresses.map(alternativeName)];
    writeFileSync(extensions, `subjectAltName=${names.join(",")}\n`);
    const [request, certificate] = [`${commonName}.csr`, `${commonName}.pem`];
    this.#openssl(
      ...["x509", "-req", "-in", request, "-CA", "ca.pem", "-CAkey", "ca.key"],
      ...["-CAcreateserial", "-days", String(days), "-extfile", extensions, "-out", certificate],
    );
    return {
      certFile: join(this.#directory, certificate),
      keyFile: join(this.#directory, `${commonName}.key`),
    };
  }

  #openssl(...parts: string[]): void {
    execFileSync("openssl", parts, { cwd: this.#directory, stdio: "pipe" });
  }
}
