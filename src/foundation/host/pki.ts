/** The entry point for the cluster secret. It loads the X.509 library, so import it on demand. */
export { SECRET_PROTOCOL } from "./tls/tls-transition.ts";
export { Authority, isIssuedSerial } from "./pki/authority.ts";
export type { Caller } from "./pki/callers.ts";
export { ClusterSecret } from "./pki/cluster-secret.ts";
export { certificateHostOf, ownHosts } from "./pki/own-hosts.ts";
export { PortCredentials } from "./pki/port-credentials.ts";
export { createSecretFile, readSecretFile, replaceSecretFile } from "./pki/secret-file.ts";
export {
  newSecret,
  newSecretFile,
  REVOCATIONS_PER_NAME_MAX,
  type Secret,
  type SecretFile,
  secretsIn,
} from "./pki/secret-format.ts";
export {
  type FileSummary,
  SECRET_REPORT_PATH,
  type SecretReport,
  summaryOf,
  withSecretReport,
} from "./pki/secret-report.ts";
export { followSecret, toolCredentials } from "./pki/tool-credentials.ts";
export { makeSelfSigned } from "./pki/x509.ts";
