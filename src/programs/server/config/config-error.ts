/** An option has an invalid value. Printed as one line; exit code 1. */
export class ConfigError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "ConfigError";
  }
}

/** An option depends on something that may be there at the next start, such as DNS or a mount. */
export class TransientConfigError extends ConfigError {}
