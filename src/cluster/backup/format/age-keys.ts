/**
 * Validates the public keys (recipients) and reads the secret keys (identities) for age, the
 * encryption format of backups. Errors never include the input or the age library's message, since
 * either may contain a secret key.
 */
import { codeOf, errorText } from "#base";
import { userText } from "#base/user-text";
import type { Disk } from "#io";
import { BackupRefused } from "../errors.ts";

/**
 * Whether `text` contains a secret key, as when a user passes a key in place of a path. Such text
 * must not be logged.
 */
export function holdsSecretKey(text: string): boolean {
  return /AGE-SECRET-KEY-(PQ-)?1/i.test(text);
}

/** Throws BackupRefused unless each recipient is a public key that age can encrypt to. */
export async function checkRecipients(recipients: readonly string[]): Promise<void> {
  if (recipients.length === 0) return;
  const { Encrypter } = await import("age-encryption");
  for (const [at, recipient] of recipients.entries()) {
    if (accepts(() => new Encrypter().addRecipient(recipient))) continue;
    const problem = /^AGE-SECRET-KEY-/i.test(recipient)
      ? "is a secret key"
      : "is not a valid age recipient (age1...)";
    throw new BackupRefused(
      `value ${at + 1} of --backup-encrypt-to ${problem}; give the public key that ` +
        "`age-keygen -y FILE` prints",
    );
  }
  // The age specification advises against mixing post-quantum and classic recipients, and the
  // library does not check it.
  const postQuantum = recipients.filter((recipient) => /^age1(tag)?pq1/.test(recipient));
  if (postQuantum.length === 0 || postQuantum.length === recipients.length) return;
  throw new BackupRefused(
    "--backup-encrypt-to mixes post-quantum (age1pq1...) and classic recipients, which leaves " +
      "the backups without post-quantum protection; give only one kind",
  );
}

/**
 * Reads the secret keys from files in the format of `age-keygen`, which has one key per line and
 * allows `#` comments. Throws BackupRefused if a file is unreadable, invalid or has no key.
 */
export async function readIdentities(disk: Disk, paths: readonly string[]): Promise<string[]> {
  if (paths.length === 0) return [];
  const { Decrypter } = await import("age-encryption");
  const identities: string[] = [];
  for (const path of paths) {
    const count = identities.length;
    for (const [at, line] of (await readText(disk, path)).split("\n").entries()) {
      const text = line.replace(/(^|\s)#.*/, "").trim();
      // Skip the "Public key" line, which `age-keygen > FILE 2>&1` adds to the file.
      if (text === "" || text.startsWith("Public key: age1")) continue;
      if (!accepts(() => new Decrypter().addIdentity(text))) {
        throw new BackupRefused(`identity file ${path}, line ${at + 1}: ${problemOf(text)}`);
      }
      identities.push(text);
    }
    if (identities.length > count) continue;
    throw new BackupRefused(`identity file ${path} holds no key; ${GIVE_KEY_FILE}`);
  }
  return identities;
}

const GIVE_KEY_FILE = "give the file that age-keygen wrote, with a line AGE-SECRET-KEY-1...";

function problemOf(line: string): string {
  if (/^(age-encryption\.org|-----BEGIN AGE)/.test(line)) {
    return "the file is encrypted; decrypt it first with `age -d`";
  }
  if (line.startsWith("age1")) return `this is a public key; ${GIVE_KEY_FILE}`;
  if (/^(-----BEGIN|AGE-PLUGIN-)/.test(line)) {
    return `SSH keys and age plugins are not supported; ${GIVE_KEY_FILE}`;
  }
  if (line.startsWith("AGE-SECRET-KEY-")) return "the key is mistyped or incomplete; copy it again";
  return `this is not an age identity; ${GIVE_KEY_FILE}`;
}

async function readText(disk: Disk, path: string): Promise<string> {
  if (holdsSecretKey(path)) {
    throw new BackupRefused("an identity is given as the path of its file, not as the key itself");
  }
  const bytes = await disk.readFile(path).catch((error: unknown) => {
    throw new BackupRefused(
      `cannot read identity file ${path} (${codeOf(error)}); check its path and permissions`,
    );
  });
  try {
    return userText(bytes, `identity file ${path}`, { replacesInvalid: true });
  } catch (error) {
    throw new BackupRefused(errorText(error));
  }
}

function accepts(parse: () => void): boolean {
  try {
    parse();
    return true;
  } catch {
    return false;
  }
}
