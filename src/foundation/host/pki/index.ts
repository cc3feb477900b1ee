/** The entry point for the cluster secret. It loads the X.509 library, so import it on demand. */
export { Authority } from "./authority.ts";
export { ClusterSecret } from "./cluster-secret.ts";
export { certificateHostOf, ownHosts } from "./own-hosts.ts";
export { PortCredentials } from "./port-credentials.ts";
export { createSecretFile, readSecretFile, replaceSecretFile } from "./secret-file.ts";
export { newSecretFile } from "./secret-format.ts";
export { makeSelfSigned } from "./x509.ts";
