import { X509Certificate } from "node:crypto";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { badArgs, CliError, type Command, durationFlag, Exit, pathFlag } from "#cli";
import { Authority, readSecretFile } from "#host/pki";
import { FileDraft } from "#host/replace-file";
import { checkUserName, SECRET_FILE_FLAG, secretPathOf } from "./shared.ts";

export const client: Command = {
  usage: "<name> --cluster-secret-file <file> --out <directory> [options]",
  description: [
    "Writes ca.pem, cert.pem and key.pem for etcdctl, kube-apiserver or any other client. Existing",
    "files are replaced, and keep their owner and mode. With authentication on, <name> is the etcd",
    "user. The certificate works only on the client port.",
  ].join("\n"),
  examples: [
    {
      line: "holdfast pki client app --cluster-secret-file cluster.secret --out app-tls",
      says: "for the user app, valid for a year",
    },
  ],
  flags: [
    SECRET_FILE_FLAG,
    { ...pathFlag("out", "", "directory for the three files"), isRequired: true },
    durationFlag("valid-for", "365d", "time until the certificate expires"),
  ],
  arity: [1, 1],
  run: async ({ io }, [name = ""], flags) => {
    checkUserName(name);
    const validForMs = flags.durationMs("valid-for");
    if (validForMs < 1000) throw badArgs("--valid-for must be at least 1s");
    const directory = flags.text("out");
    if (directory === "") throw badArgs("--out must name a directory");
    const authority = new Authority(await readSecretFile(secretPathOf(flags, io)), "client");
    const spec = { kind: "issued", name, purposes: ["client"], validForMs } as const;
    const { cert, key } = authority.issue({ ...spec, nowMs: Date.now() });
    await writeFiles(directory, {
      "ca.pem": authority.currentCa(),
      "key.pem": key,
      "cert.pem": cert,
    });
    const { serialNumber, validToDate } = new X509Certificate(cert);
    const at = (file: string): string => join(directory, file);
    io.stdout(
      `Issued certificate ${serialNumber.toLowerCase()} for "${name}", valid until ` +
        `${validToDate.toISOString().replace(".000", "")}. Use it with:\n` +
        `  --cacert ${at("ca.pem")} --cert ${at("cert.pem")} --key ${at("key.pem")}\n`,
    );
  },
};

/**
 * Writes the files into `directory`. Existing files are replaced only after all new ones are
 * written, so that a full disk leaves the old set usable.
 */
async function writeFiles(directory: string, files: Record<string, string>): Promise<void> {
  const stack = new DisposableStack();
  try {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const drafts = Object.entries(files).map(([name, text]) => {
      const mode = name === "key.pem" ? 0o600 : 0o644;
      const draft = stack.use(new FileDraft(join(directory, name), { mode }));
      if (draft.ownerProblem !== undefined) throw new Error(`${draft.ownerProblem}; use sudo`);
      draft.write(text);
      return draft;
    });
    for (const draft of drafts) draft.commit();
  } catch (error) {
    throw new CliError(`cannot write to ${directory}: ${(error as Error).message}`, Exit.ERROR);
  } finally {
    stack.dispose();
  }
}
