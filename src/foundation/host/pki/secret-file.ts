/** Reads and writes the cluster secret file, and checks its permissions. */
import { lstat, readFile, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { shellLine } from "#base";
import { userText } from "#base/user-text";
import { failureOf, HostError } from "../system/host-error.ts";
import { FileDraft } from "../files/replace-file.ts";
import { formatSecretFile, parseSecretFile, type SecretFile } from "./secret-format.ts";

/**
 * The size limit of the secret file. It is the same as that of a Kubernetes Secret, and is enough
 * for 20 000 revocations.
 */
const FILE_BYTES_MAX = 1024 * 1024;
/**
 * A secret file in this directory may be world-readable. Docker and Podman mount secrets here with
 * mode 0444, and only the container's own processes can see them.
 */
const CONTAINER_SECRETS = "/run/secrets/";
const OTHERS_WRITE = 0o002;
const OTHERS_READ_WRITE = 0o006;
const SECRET_DIGITS = /[0-9a-f]{64}/i;

const REMEDIES: Readonly<Record<string, string>> = {
  ENOENT:
    "it does not exist; copy it from another host or, for a new cluster, " +
    'create it with "holdfast pki init"',
  EACCES: "permission denied; give the file to the user that runs Holdfast, or use sudo",
};

function unreadable(path: string): (error: unknown) => never {
  return (error) => {
    // The user may have passed the secret itself as the path. Omit the path and the original error,
    // which would both reveal it.
    if (failureOf(error) === "ENOENT" && SECRET_DIGITS.test(path)) {
      throw new HostError(
        "the cluster secret file does not exist, and its path looks like a secret; " +
          "give the path of the file, not its contents",
      );
    }
    const reason = REMEDIES[failureOf(error)] ?? (error as Error).message;
    throw new HostError(`cluster secret file ${path} cannot be read: ${reason}`, error);
  };
}

/** A string that changes when the file or its link target is changed. Throws HostError. */
export async function secretFileStamp(path: string): Promise<string> {
  const file = await stat(path, { bigint: true }).catch(unreadable(path));
  return `${file.ino}.${file.size}.${file.mtimeNs}.${file.ctimeNs}`;
}

/**
 * Reads and parses the secret file. Throws HostError if it is invalid or open to all users. Group
 * access is allowed, because Kubernetes' fsGroup needs it.
 */
export async function readSecretFile(path: string): Promise<SecretFile> {
  const what = `cluster secret file ${path}`;
  const found = await stat(path).catch(unreadable(path));
  if (!found.isFile()) throw new HostError(`${what} is not a regular file`);
  if (found.size > FILE_BYTES_MAX) throw new HostError(`${what} is larger than 1 MiB`);
  const forbidden = resolve(path).startsWith(CONTAINER_SECRETS) ? OTHERS_WRITE : OTHERS_READ_WRITE;
  if ((found.mode & forbidden) !== 0) {
    const mode = (found.mode & 0o777).toString(8).padStart(4, "0");
    throw new HostError(
      `${what} is open to every user of this host (mode ${mode}); ` +
        `run "${shellLine("chmod", "600", path)}", ` +
        "or set defaultMode: 0440 on a Kubernetes Secret volume",
    );
  }
  const text = await readFile(path)
    .then((bytes) => userText(bytes, "it", { replacesInvalid: true }))
    .catch(unreadable(path));
  return parseSecretFile(text, path);
}

/** Creates the file with mode 0600. Never overwrites one. Throws HostError. */
export async function createSecretFile(path: string, file: SecretFile): Promise<void> {
  const isTaken = (): Promise<boolean> =>
    lstat(path).then(
      () => true,
      (error: unknown) => (failureOf(error) === "ENOENT" ? false : unwritable(path, error)),
    );
  const refusal =
    `${path} already exists and is left unchanged; ` +
    'to replace a secret, run "holdfast pki rotate"';
  if (await isTaken()) throw new HostError(refusal);
  await writeLocked(path, file, async () => !(await isTaken()));
}

/**
 * Replaces the file atomically, if it still holds `before`, and keeps its owner and mode. Throws
 * HostError.
 */
export async function replaceSecretFile(
  path: string,
  before: SecretFile,
  after: SecretFile,
): Promise<void> {
  const expected = formatSecretFile(before);
  await writeLocked(
    path,
    after,
    async () => formatSecretFile(await readSecretFile(path)) === expected,
  );
}

function unwritable(path: string, error: unknown): never {
  const reasons: Readonly<Record<string, string>> = {
    ENOENT: `the directory ${dirname(path)} does not exist`,
    EACCES: `permission denied in ${dirname(path)}`,
    EEXIST:
      "another command is changing it; " +
      `if none is running, remove ${(error as NodeJS.ErrnoException).path}`,
    EROFS: "it is mounted read-only; change the source of the mount instead",
  };
  const reason = reasons[failureOf(error)] ?? (error as Error).message;
  throw new HostError(`cluster secret file ${path} cannot be written: ${reason}`, error);
}

/** Writes the file under a lock. Fails if `isAsExpected`, called with the lock held, is false. */
async function writeLocked(
  path: string,
  file: SecretFile,
  isAsExpected: () => Promise<boolean>,
): Promise<void> {
  const text = formatSecretFile(file);
  let draft: FileDraft | undefined;
  try {
    if (Buffer.byteLength(text) > FILE_BYTES_MAX) throw new Error("it would be larger than 1 MiB");
    draft = new FileDraft(path, { mode: 0o600, suffix: ".lock", isLock: true });
    if (draft.ownerProblem !== undefined) throw new Error(`${draft.ownerProblem}; use sudo`);
    draft.write(text);
    if (!(await isAsExpected())) throw new Error("another command has just changed it; try again");
    draft.commit();
  } catch (error) {
    unwritable(path, error);
  } finally {
    draft?.[Symbol.dispose]();
  }
}
