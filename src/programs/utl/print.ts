/** Prints one result in etcdutl's output formats (UT-00). */
import { CliError, table } from "#cli";

/** The exit code for an output format that is not supported. */
const BAD_FORMAT_EXIT = 3;

/** A field of a result, with its name in each format. */
export interface ResultField {
  /** The field's name with `-w json`. */
  readonly key: string;
  /** The field's name with `-w fields`. */
  readonly label: string;
  /** The field's column heading with `-w table`. */
  readonly column: string;
  readonly value: string | number;
  /** The text for `simple` and `table`, if it differs from the value. */
  readonly shown?: string;
}

export type Printer = (fields: readonly ResultField[]) => string;

/** Returns the printer for a --write-out format. Throws CliError for an unsupported format. */
export function printerOf(format: string): Printer {
  switch (format) {
    case "simple":
      return (fields) => `${fields.map(shownOf).join(", ")}\n`;
    case "json":
      return (fields) =>
        `${JSON.stringify(Object.fromEntries(fields.map(({ key, value }) => [key, value])))}\n`;
    case "fields":
      return (fields) => fields.map(({ label, value }) => `"${label}" : ${value}\n`).join("");
    case "table":
      return (fields) =>
        table(
          fields.map(({ column }) => column),
          [fields.map(shownOf)],
        );
    case "protobuf":
      throw new CliError("protobuf not supported as output format", BAD_FORMAT_EXIT);
    default:
      throw new CliError("unsupported output format", BAD_FORMAT_EXIT);
  }
}

function shownOf({ shown, value }: ResultField): string {
  return shown ?? String(value);
}
