/** When to warn that a certificate is about to expire. */
import type { X509Certificate } from "node:crypto";
import type { Logger } from "#io";

const WARNING_PERIOD_MS_MAX = 30 * 24 * 3_600_000;
/** Short-lived certificates are renewed late, so warn only in the last 10% of their validity. */
const WARNING_SHARE = 0.1;

/** How long before the certificate expires to start warning. */
export function warningPeriodMs({ validFromDate, validToDate }: X509Certificate): number {
  const validMs = validToDate.getTime() - validFromDate.getTime();
  return Math.min(WARNING_PERIOD_MS_MAX, validMs * WARNING_SHARE);
}

/** Logs a warning if the certificate in `file` is not valid now, or soon will not be. */
export function warnOfExpiry(
  certificate: X509Certificate,
  file: string,
  nowMs: number,
  logger: Logger,
): void {
  const [fromMs, toMs] = [Date.parse(certificate.validFrom), Date.parse(certificate.validTo)];
  const fields = {
    file,
    subject: certificate.subject,
    "not-before": new Date(fromMs).toISOString(),
    "not-after": new Date(toMs).toISOString(),
  };
  if (nowMs > toMs) {
    logger.warn("TLS certificate has expired; replace the file", fields);
  } else if (nowMs < fromMs) {
    logger.warn("TLS certificate is not valid yet; check the system clock", fields);
  } else if (toMs - nowMs < warningPeriodMs(certificate)) {
    logger.warn("TLS certificate expires soon", fields);
  }
}
