/** Flag parsing, `--help` and usage errors for the test programs. */
import { parseArgs, type ParseArgsConfig } from "node:util";

type Options = NonNullable<ParseArgsConfig["options"]>;

/** Prints the error and the usage, and exits with 2. */
export function misused(message: string, usage: string): never {
  console.error(`${message}\n\n${usage}`);
  process.exit(2);
}

/** `--help` prints `usage` and exits with 0. An unknown flag exits with 2. */
export function argumentsOf<T extends Options>(options: T, usage: string, allowPositionals = true) {
  if (process.argv.slice(2).some((arg) => arg === "--help" || arg === "-h")) {
    console.log(usage);
    process.exit(0);
  }
  try {
    return parseArgs<{ options: T; allowPositionals: boolean }>({ options, allowPositionals });
  } catch (error) {
    return misused((error as Error).message, usage);
  }
}

/** The same for a program that takes only flags. */
export function flagsOf<T extends Options>(options: T, usage: string) {
  return argumentsOf(options, usage, false).values;
}

export function positive(flag: string, text: string, usage: string): number {
  const value = Number(text);
  return value > 0 ? value : misused(`--${flag} "${text}" is not a positive number`, usage);
}
