/** The worker thread of tracing.ts. It builds the spans of a batch of calls, and sends them. */
import { constants, openSync, readFileSync, closeSync } from "node:fs";
import { isIP } from "node:net";
import tls, { type ConnectionOptions } from "node:tls";
import { workerData } from "node:worker_threads";
import { errorText } from "#base";
import { notifyParent, serveCalls } from "#thread";
import type { TracedCall } from "./call-queue.ts";
import { CallSpans } from "./call-spans.ts";
import { EXPORT_MS_MAX, ExporterSettingError, openExporter } from "./exporter.ts";

export interface ExporterThreadData {
  readonly address: string;
  readonly serviceName: string;
  readonly instanceId: string;
  /** Whether to connect to the collector directly, ignoring the proxy environment variables. */
  readonly isDirect: boolean;
}

/** Sent whenever the thread starts: "ready", or the invalid setting that prevents any export. */
export type ExporterNotice = "ready" | { readonly settingError: string };

export type ExporterMethods = {
  /** Exports a batch. Resolves to an error message, or to undefined on success. */
  readonly send: (calls: readonly TracedCall[]) => Promise<string | undefined>;
};

const settings = workerData as ExporterThreadData;

/**
 * Reads a file in non-blocking mode. Otherwise a named pipe without a writer would block this
 * thread, and keep the process from exiting.
 */
function readWithoutBlocking(path: string): Buffer {
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    return readFileSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/**
 * grpc-js sends the collector's address as the TLS server name even if it is an IP address, which
 * Node.js refuses, and it has no option to send none. The certificate is still checked against the
 * address. This changes only this thread's node:tls.
 */
function sendNoAddressAsServerName(): void {
  const { connect } = tls;
  const withoutAddress = (options: ConnectionOptions, onSecure?: () => void) =>
    connect(
      isIP(options.servername ?? "") === 0 ? options : { ...options, servername: "" },
      onSecure,
    );
  Object.assign(tls, { connect: withoutAddress });
}

function serve(): void {
  sendNoAddressAsServerName();
  // grpc-js has its own rules for no_proxy, so remove variables until only `isDirect` decides
  // whether a proxy is used. This changes only this thread's environment.
  const proxies = settings.isDirect ? ["grpc_proxy", "https_proxy", "http_proxy"] : [];
  for (const name of [...proxies, "no_proxy", "no_grpc_proxy"]) {
    Reflect.deleteProperty(process.env, name);
  }
  const exporter = openExporter(settings.address, readWithoutBlocking);
  const spans = new CallSpans(settings);
  const send: ExporterMethods["send"] = (calls) =>
    new Promise((resolve) => {
      const limit = setTimeout(() => {
        throw new Error("an export did not end at its deadline");
      }, 3 * EXPORT_MS_MAX);
      exporter.export(spans.of(calls), ({ error }) => {
        clearTimeout(limit);
        resolve(error && errorText(error));
      });
    });
  serveCalls({ send });
  notifyParent("ready" satisfies ExporterNotice);
}

try {
  serve();
} catch (error) {
  if (!(error instanceof ExporterSettingError)) throw error;
  notifyParent({ settingError: error.message } satisfies ExporterNotice);
}
