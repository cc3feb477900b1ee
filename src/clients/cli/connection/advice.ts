/**
 * Completes the `holdfast ctl` commands that a report suggests to the operator. Each gets the
 * ETCDCTL_* variables that it needs to connect, so that it can be pasted into a shell.
 */
import { mapStrings, shellLine } from "#base";
import { variableOf } from "../environment.ts";

/**
 * Matches the start of a `holdfast ctl` command, alone or quoted in a text, and captures any
 * endpoints that it already specifies. It skips a command followed by the word "against", because
 * that text tells the operator which members to use.
 */
const COMMAND = /(?<=^|[`"])(?:ETCDCTL_ENDPOINTS=(\S+) )?(?=holdfast ctl (?![^`]*` against ))/g;

/**
 * Returns `advice` with ETCDCTL_* variables inserted before each `holdfast ctl` command in its
 * strings. `flags` maps flag names to the values of those variables. `endpoints` are the endpoints
 * that the user gave.
 */
export function withConnection<T>(
  advice: T,
  endpoints: readonly string[],
  flags: Readonly<Record<string, string>> = { endpoints: endpoints.join() },
): T {
  const variables = (_: string, needed: string | undefined): string => {
    const values = new Map(Object.entries(flags).map(([name, value]) => [name, shellLine(value)]));
    if (needed !== undefined) {
      // Append the user's endpoints to the member URL that the command specifies, because that URL
      // is unreachable if the user connects through a tunnel.
      const others = endpoints.filter((url) => !needed.split(",").includes(url));
      values.set("endpoints", [needed, ...others.map((url) => shellLine(url))].join());
      values.delete("discovery-srv");
    }
    return Array.from(values, ([name, value]) => `${variableOf("ETCDCTL", name)}=${value} `).join(
      "",
    );
  };
  return mapStrings(advice, (text) => text.replace(COMMAND, variables));
}
