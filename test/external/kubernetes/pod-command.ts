/** Runs a pod's start script without a container, to see the arguments that `holdfast` gets. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { run, temporaryDirectory } from "../../support/harness/process.ts";

export interface Container {
  readonly command?: readonly string[];
  readonly args: readonly string[];
}

const FILES = {
  cluster: "cluster/cluster.secret",
  server: "server/tls.crt",
  peer: "peer/tls.crt",
};
export type MountedSecret = keyof typeof FILES;

/** `expand` replaces `$(NAME)`, as the kubelet does. Rejects with the log if the script fails. */
export async function argumentsOf(
  { command = ["holdfast"], args }: Container,
  secrets: readonly MountedSecret[],
  expand: (text: string) => string,
): Promise<string[]> {
  const root = temporaryDirectory("pod");
  for (const path of secrets.map((secret) => join(root, FILES[secret]))) {
    mkdirSync(dirname(path));
    writeFileSync(path, "");
  }
  writeFileSync(join(root, "holdfast"), `#!/bin/sh\nprintf '%s\\n' "$@"\n`, { mode: 0o755 });
  const words = [...command, ...args].map((word) => expand(word).replaceAll("/tls/", `${root}/`));
  const { code, stdout, stderr } = await run("env", [`PATH=${root}:/bin`, ...words]);
  if (code !== 0) throw new Error(stderr);
  return stdout.trimEnd().replaceAll(`${root}/`, "/tls/").split("\n");
}
