/** Validates the --distributed-tracing-* flags, and turns them into tracing settings. */
import type { TracingSettings } from "#tracing";
import { ConfigError } from "./config-error.ts";
import type { Flags } from "./flag-table.ts";

const MILLION = 1_000_000;

/** The tracing settings, or undefined if tracing is off. As in etcd, a bad address is not fatal. */
export function tracingOf(flags: Flags, warnings: string[]): TracingSettings | undefined {
  if (!flags["enable-distributed-tracing"]) return undefined;
  const samplesPerMillion = flags["distributed-tracing-sampling-rate"];
  if (samplesPerMillion < 0 || samplesPerMillion > MILLION) {
    throw new ConfigError(
      `--distributed-tracing-sampling-rate must be from 0 to ${MILLION} (set to ` +
        `${samplesPerMillion})`,
    );
  }
  const given = flags["distributed-tracing-address"];
  const address = addressOf(given);
  if (address === undefined) {
    warnings.push(
      `--distributed-tracing-address "${given}" is neither host:port nor unix:///path, ` +
        "so no traces are sent",
    );
    return undefined;
  }
  return {
    address,
    serviceName: flags["distributed-tracing-service-name"],
    instanceId: flags["distributed-tracing-instance-id"],
    samplesPerMillion,
  };
}

/**
 * Converts a gRPC target, as etcd accepts it, to the collector's address. A target may begin with a
 * resolver scheme, and an empty host means localhost.
 */
function addressOf(target: string): string | undefined {
  const path = /^unix:(?:\/\/)?(\/.+)$/.exec(target)?.[1];
  if (path !== undefined) return `unix://${path}`;
  const address = target.replace(/^(dns|passthrough):\/\/\//, "").replace(/^:/, "localhost:");
  const isValid = /^[^\s/@?#]+:\d+$/.test(address) && URL.canParse(`https://${address}`);
  return isValid ? address : undefined;
}
