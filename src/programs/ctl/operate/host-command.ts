/** Expands and runs an `--exec` template, such as `ssh %h systemctl restart holdfast`. */
import type { ClusterMember } from "#client";
import { badArgs, CliError, type CliIo } from "#cli";

/** What the letters after `%` stand for. */
export const PLACEHOLDERS =
  "%h host of its peer URL, %n name, %i id, %e client URL, %p peer URL, %% a percent sign";

/** Characters that are safe in a shell. Member names are untrusted, so allow no others. */
const PLAIN = /^[A-Za-z0-9@+=:,._/[\]-]*$/;

/**
 * Fills in the template's placeholders for a member. Throws CliError for an unknown placeholder or
 * a value that is unsafe in a shell.
 */
export function hostCommand(
  template: string,
  member: ClusterMember,
  more: Readonly<Record<string, string>> = {},
): string {
  const values: Readonly<Record<string, string>> = {
    h: hostOf(member.peerUrls[0] ?? ""),
    n: member.name,
    i: member.id.toString(16),
    e: member.clientUrls[0] ?? "",
    p: member.peerUrls[0] ?? "",
    "%": "%",
    ...more,
  };
  return template.replace(/%(.?)/gs, (_, letter: string) => {
    const value = Object.hasOwn(values, letter) ? values[letter] : undefined;
    if (value === undefined) {
      throw badArgs(`--exec: %${letter} is not a placeholder; use ${PLACEHOLDERS}`);
    }
    if (letter !== "%" && !PLAIN.test(value)) {
      const shown = JSON.stringify(value);
      throw new CliError(
        `--exec: %${letter} would be ${shown}, which is not safe in a shell command`,
      );
    }
    return value;
  });
}

/** The URL's host, without the brackets of an IPv6 address; "" if it has none. */
export function hostOf(url: string): string {
  return /^[a-z]+:\/\/(?:\[([^\]]*)\]|([^:/]*))/.exec(url)?.slice(1).find(Boolean) ?? "";
}

/** Runs `command` in a local shell with our stdio. Throws CliError on failure or timeout. */
export async function runOnHost(io: CliIo, command: string, timeoutMs: number): Promise<void> {
  const child = io.start(["/bin/sh", "-c", command], {});
  let isLate = false;
  const limit = setTimeout(() => {
    isLate = true;
    child.kill("SIGKILL");
  }, timeoutMs);
  const { error } = await child.ended;
  clearTimeout(limit);
  if (isLate) throw new CliError(`${command}: did not finish within ${timeoutMs / 1000} s`);
  if (error !== undefined) throw new CliError(`${command}: ${error}`);
}
