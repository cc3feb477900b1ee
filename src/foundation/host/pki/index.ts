/** The entry point for the cluster secret. It loads the X.509 library, so import it on demand. */
export { SECRET_PROTOCOL } from "../tls-transition.ts";
export { Authority, isIssuedSerial } from "./authority.ts";
export type { Caller } from "./callers.ts";
export { ClusterSecret } from "./cluster-secret.ts";
export { certificateHostOf, ownHosts } from "./own-hosts.ts";
export { PortCredentials } from "./port-credentials.ts";
export { createSecretFile, readSecretFile, replaceSecretFile } from "./secret-file.ts";
export {
  newSecret,
  newSecretFile,
  REVOCATIONS_PER_NAME_MAX,
  type Secret,
  type SecretFile,
  secretsIn,
} from "./secret-format.ts";
export {
  type FileSummary,
  SECRET_REPORT_PATH,
  type SecretReport,
  summaryOf,
  withSecretReport,
} from "./secret-report.ts";
export { followSecret, toolCredentials } from "./tool-credentials.ts";
export { makeSelfSigned } from "./x509.ts";
