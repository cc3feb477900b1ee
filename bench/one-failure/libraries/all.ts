/** How each library is built and started. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { CACHE } from "../../../test/support/harness/cache.ts";
import { goProgram } from "../../../test/support/harness/go-program.ts";
import { jetcdDirectory } from "../../../test/support/harness/jetcd.ts";
import { run } from "../../../test/support/harness/process.ts";
import type { Row } from "../comparison/rows.ts";
import { BareClient } from "./bare-client.ts";
import type { Connect } from "./client.ts";
import { etcdLibrary } from "./etcd-library.ts";
import { gatewayTransport } from "./gateway.ts";
import { grpcTransport } from "./grpc.ts";
import { connectKubernetes } from "./kubernetes.ts";
import { PROGRAMS, startProgram } from "./program.ts";

const BUILD_MS_MAX = 600_000;

async function mustRun(program: string, ...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await run(program, args, { deadlineMs: BUILD_MS_MAX });
  const remedy = "`LONG_SUITE=1; . .ci/install` installs what the comparison needs";
  assert.ok(code === 0, `${program} ${args.join(" ")} failed: ${stdout}${stderr}\n${remedy}`);
}

const withLibrary =
  (...command: string[]): Connect =>
  (lab, access) =>
    etcdLibrary(startProgram(lab, access, command));

const withChannel =
  (...command: string[]): Connect =>
  (lab, access) =>
    new BareClient(lab, access, grpcTransport(startProgram(lab, access, command)));

export const LIBRARIES: Readonly<Record<Row["library"], () => Promise<Connect>>> = {
  go: async () => withLibrary(await goProgram("etcd-client", PROGRAMS)),
  "go-grpc": async () => withChannel(await goProgram("grpc-channel", PROGRAMS)),
  async jetcd() {
    const classes = await jetcdDirectory();
    const path = `${classes}:${classes}/*`;
    await mustRun(
      "javac",
      "--release",
      "25",
      "-proc:none",
      "-cp",
      path,
      "-d",
      classes,
      join(PROGRAMS, "Jetcd.java"),
    );
    // The optimizing compiler would take a core from the members.
    return withLibrary("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", path, "Jetcd");
  },
  async grpcio() {
    const python = process.env.PYTHON ?? join(CACHE, "tools/grpcio/bin/python");
    await mustRun(python, "-c", "import grpc");
    return withChannel(python, join(PROGRAMS, "grpc-channel.py"));
  },
  etcd3: async () => withLibrary(process.execPath, join(PROGRAMS, "npm-etcd3.ts")),
  gateway: async () => (lab, access) => new BareClient(lab, access, gatewayTransport(lab, access)),
  async kubernetes() {
    await mustRun("kube-apiserver", "--version");
    return connectKubernetes;
  },
};
