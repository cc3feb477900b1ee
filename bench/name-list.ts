import { misused } from "../test/support/harness/arguments.ts";

/** Parses a flag's comma-separated names. An unknown name prints `usage` and exits with 2. */
export function namesOf<Name extends string>(
  flag: string,
  list: string,
  known: readonly Name[],
  usage: string,
): Name[] {
  return (list === "" ? [] : list.split(",")).map(
    (name) =>
      known.find((each) => each === name) ??
      misused(`--${flag}: "${name}" is not one of ${known.join(", ")}`, usage),
  );
}
