/**
 * Reads the password for `user add` and `user passwd`. An empty password is rejected, and a
 * password is never silently truncated.
 */
import { badArgs, type CliError, type CliIo } from "#cli";

/**
 * Reads a new password: from two terminal prompts if `isAsked`, otherwise from stdin. Throws
 * CliError.
 */
export async function askNewPassword(io: CliIo, name: string, isAsked: boolean): Promise<string> {
  if (!isAsked) return passwordFromStdin(io);
  const first = await io.readPassword(`Password of ${name}: `);
  if (first === "") throw badArgs("empty password");
  const second = await io.readPassword(`Type password of ${name} again for confirmation: `);
  if (first !== second) throw badArgs("given passwords are different");
  return first;
}

export function emptyPassword(where: string): CliError {
  const advice = "give one, or use `user add --no-password` for a user that logs in by certificate";
  return badArgs(`empty password ${where}; ${advice}`);
}

/**
 * Reads the password from the first non-blank line of stdin, and does not wait for more. In
 * contrast, etcdctl takes only the first word of that line.
 */
function passwordFromStdin(io: CliIo): string {
  let line: string | undefined;
  while (line === undefined) {
    const text = io.readLine();
    if (text === "") throw emptyPassword("on stdin");
    // Lines that end with a lone CR arrive together.
    line = text.split("\n").find((one) => one.trim() !== "");
  }
  const password = line.trim();
  const warn = (what: string): void => io.stderr(`Warning: ${what}\n`);
  if (password !== line) warn("white space before or after the password was removed");
  if (/\s/.test(password))
    warn("the password is the whole line; etcdctl takes only its first word");
  return password;
}
