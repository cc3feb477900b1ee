/** Opens the OTLP exporter. It honors the same OTEL_EXPORTER_OTLP_* variables as etcd. */
import { errorText } from "#base";
import { type ChannelCredentials, credentials, Metadata } from "@grpc/grpc-js";
import { parseKeyPairsIntoRecord } from "@opentelemetry/core";
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-grpc";

/** The timeout for exporting a batch. A batch that times out is dropped. */
export const EXPORT_MS_MAX = 10_000;
const PREFIX = "OTEL_EXPORTER_OTLP_";

export type ReadFile = (path: string) => Buffer;

/** An environment variable cannot be used. The message names it. */
export class ExporterSettingError extends Error {}

/** Creates the exporter, which connects when it first has spans. Throws ExporterSettingError. */
export function openExporter(address: string, read: ReadFile): OTLPTraceExporter {
  const options = { url: address, credentials: credentialsOf(read), timeoutMillis: EXPORT_MS_MAX };
  for (const name of [`${PREFIX}HEADERS`, `${PREFIX}TRACES_HEADERS`]) checkHeaders(name);
  return new OTLPTraceExporter(options);
}

/** The exporter would leave out a header that gRPC does not allow, and say nothing. */
function checkHeaders(variable: string): void {
  const headers = Object.entries(parseKeyPairsIntoRecord(process.env[variable]));
  try {
    for (const [name, value] of headers) new Metadata().set(name, value);
  } catch {
    // The error of grpc-js quotes the header, which may be a secret.
    throw new ExporterSettingError(`${variable} has a name or value that gRPC does not allow`);
  }
}

/** As in etcd, TLS is used if a CA or a client certificate is given. */
function credentialsOf(read: ReadFile): ChannelCredentials {
  const files = ["CERTIFICATE", "CLIENT_KEY", "CLIENT_CERTIFICATE"].map((name) =>
    fileOf(name, read),
  );
  if (files.every((file) => file === undefined)) return credentials.createInsecure();
  try {
    return credentials.createSsl(files[0], files[1], files[2]);
  } catch (error) {
    throw new ExporterSettingError(
      `${PREFIX}CLIENT_CERTIFICATE and ${PREFIX}CLIENT_KEY are not a pair: ${errorText(error)}`,
    );
  }
}

function fileOf(suffix: string, read: ReadFile): Buffer | undefined {
  for (const name of [`${PREFIX}TRACES_${suffix}`, `${PREFIX}${suffix}`]) {
    const path = process.env[name]?.trim() ?? "";
    if (path === "") continue;
    try {
      return read(path);
    } catch (error) {
      throw new ExporterSettingError(`cannot read ${name}: ${errorText(error)}`);
    }
  }
  return undefined;
}
