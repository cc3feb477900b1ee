/** Sends OpenTelemetry traces of gRPC calls. Import it on demand: its packages are large. */
export { Tracing, type TracingSettings } from "./tracing.ts";
