/** The other programs that tests start. */
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";

/** The `skip` option of a test that needs `program`. */
export function skipWithout(program: string): string | false {
  const directories = (process.env.PATH ?? "").split(delimiter);
  const isOnPath = directories.some((directory) => existsSync(join(directory, program)));
  return !isOnPath && `${program} is not on PATH`;
}
