import { X509Certificate } from "node:crypto";
import { badArgs, CliError, type Command, type Flags, pathFlag, singleFlag, textFlag } from "#cli";
import { readPem } from "#cli/open-client";
import {
  Authority,
  isIssuedSerial,
  readSecretFile,
  replaceSecretFile,
  REVOCATIONS_PER_NAME_MAX,
  type SecretFile,
} from "#host/pki";
import { checkUserName, SECRET_FILE_FLAG, secretPathOf } from "./shared.ts";

const NAME_NOT_CHECKED =
  "The name was not checked, since no list of issued certificates is kept: a misspelled name\n" +
  'revokes nothing. "holdfast pki status" lists the names of the clients that hosts have seen.\n';

export const revoke: Command = {
  usage: "(--name <name> | --cert <file> | --serial <serial>) --cluster-secret-file <file>",
  description: [
    "Records in the secret file that client certificates are revoked. Copy the file to every host:",
    "each then refuses them and closes their connections. A revoked name can be issued again.",
  ].join("\n"),
  examples: [
    {
      line: "holdfast pki revoke --name app --cluster-secret-file cluster.secret",
      says: "every certificate issued for app so far",
    },
  ],
  flags: [
    SECRET_FILE_FLAG,
    singleFlag(textFlag("name", "", "revoke every certificate issued for this name so far")),
    singleFlag(pathFlag("cert", "", "revoke the certificate in this file")),
    singleFlag(
      textFlag("serial", "", 'revoke the certificate with this serial number, as in "pki status"'),
    ),
  ],
  arity: [0, 0],
  run: async ({ io }, _args, flags) => {
    if (["name", "cert", "serial"].filter((name) => flags.isGiven(name)).length !== 1) {
      throw badArgs("give exactly one of --name, --cert and --serial");
    }
    const path = secretPathOf(flags, io);
    const file = await readSecretFile(path);
    const { changed, what } = flags.isGiven("name")
      ? withoutName(file, flags.text("name"))
      : withoutSerial(file, serialOf(file, flags));
    await replaceSecretFile(path, file, changed);
    io.stdout(
      `Revoked ${what}. This takes effect on each host when it gets the file.\n` +
        `Copy ${path} to every host, and check with "holdfast pki status".\n`,
    );
    if (flags.isGiven("name")) io.stdout(NAME_NOT_CHECKED);
  },
};

interface Revocation {
  readonly changed: SecretFile;
  readonly what: string;
}

function withoutName(file: SecretFile, name: string): Revocation {
  checkUserName(name);
  const count = (file.revokedNames.get(name) ?? 0) + 1;
  if (count > REVOCATIONS_PER_NAME_MAX) {
    throw new CliError(`"${name}" has been revoked too often; revoke by --cert or --serial`);
  }
  const revokedNames = new Map(file.revokedNames).set(name, count);
  return {
    changed: { ...file, revokedNames },
    what: `every certificate issued for "${name}" so far`,
  };
}

function withoutSerial(file: SecretFile, serial: string): Revocation {
  const revokedSerials = new Set(file.revokedSerials).add(serial);
  return { changed: { ...file, revokedSerials }, what: `certificate ${serial}` };
}

function serialOf(file: SecretFile, flags: Flags): string {
  if (flags.isGiven("serial")) {
    // Accept a serial number in the forms that OpenSSL prints: `serial=11AB…` or `11:ab:…`.
    const serial = flags
      .text("serial")
      .toLowerCase()
      .replaceAll(/^serial=|[:\s]/g, "");
    if (isIssuedSerial(serial)) return serial;
    throw badArgs(
      '--serial: a certificate from "holdfast pki client" has 32 hex digits that begin with 11',
    );
  }
  const path = flags.text("cert");
  const holder = new Authority(file, "client").holderOf(certificateIn(path));
  if (holder?.isIssued === true) return holder.serial;
  throw new CliError(`${path} is not a client certificate of any secret in this secret file`);
}

function certificateIn(path: string): X509Certificate {
  const pem = readPem(path);
  try {
    return new X509Certificate(pem);
  } catch (error) {
    throw new CliError(`${path} holds no certificate; give the client's cert.pem`, 1, error);
  }
}
