/** An option has an invalid value. Printed as one line; exit code 1. */
export class ConfigError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "ConfigError";
  }
}

/**
 * A configuration error that may be gone at the next start, such as a missing DNS name or mount.
 */
export class TransientConfigError extends ConfigError {}
