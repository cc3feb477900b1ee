/** How a flag is declared. Parsing, validation, help and the reference page derive from this. */
import type { MemberSettings } from "#member";

/** The value that a consumer gets for each kind of flag. Durations are in milliseconds. */
export interface FlagValues {
  string: string;
  bool: boolean;
  int: number;
  uint: number;
  duration: number;
  list: readonly string[];
  urls: readonly string[];
}

export interface FlagSpec {
  readonly kind: keyof FlagValues;
  /**
   * Which aspect of this flag must be the same on all hosts, as checked by `holdfast health`:
   * nothing, its value, whether it is set, or its effect, such as the content of a file. The
   * effects are defined in health/fingerprints.ts.
   */
  readonly agreement: "none" | "value" | "presence" | "effect";
  /**
   * Marks the value as a path. An `input` is a file that is only read, and a `store` is a directory
   * with the member's state; startup waits for both. An `output` is a path that is written to, and
   * the member keeps running if that fails.
   */
  readonly path?: "input" | "store" | "output";
  /** The default value, as typed on a command line. Omit it for an empty string or list. */
  readonly default?: string;
  /** Full sentences, shown by --help, and in docs/reference/flags.md unless etcd's is the same. */
  readonly help: string;
  /** The field of the member's settings that receives the value. */
  readonly setting?: keyof MemberSettings;

  /** For a list: a repeated flag or configuration key adds to it instead of replacing it. */
  readonly accumulates?: true;
  /**
   * Marks the value as a path that the member creates. A value that looks like a URL or has quotes
   * is rejected, so that a typo does not create an oddly named file.
   */
  readonly createsPath?: true;
  /** Marks the value as a number of days, which may be written with the suffix `d`. */
  readonly countsDays?: true;
  /** The allowed values. The parsed flag's TypeScript type is the union of these strings. */
  readonly choices?: readonly string[];
  /** Zero and negative values are rejected. */
  readonly positive?: true;
  /** Zero and negative values select the default. */
  readonly zeroIsDefault?: true;
  /** The minimum value. A smaller value is raised to the minimum, with a warning. */
  readonly atLeast?: string;
  /** Larger values are rejected. */
  readonly maximum?: number;

  /** A string flag for which a bare number in the configuration file is a duration. */
  readonly takesNanoseconds?: true;

  /** Why the flag has no effect. A value other than the default is accepted with one warning. */
  readonly ignored?: string;
  /**
   * Why the flag cannot be honored. A value other than the default stops the start, so use this
   * only where ignoring the flag would be unsafe.
   */
  readonly unsupported?: string;
  /**
   * The last minor version of etcd that has the flag. If --compat selects a newer version, the flag
   * is ignored in the environment and the configuration file, as in that version of etcd. It is
   * always accepted on the command line.
   */
  readonly untilMinor?: number;
}

export type FlagSpecs = Readonly<Record<string, FlagSpec>>;
