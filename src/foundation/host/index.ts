export * from "./outbound.ts";
export { cgroupMemoryLimit } from "./cgroup-memory.ts";
export { ClientCertificates } from "./client-certificates.ts";
export {
  type ConnectionAdmission,
  ConnectionGate,
  connectionsMaxOf,
  descriptorLimit,
} from "./connection-gate.ts";
export {
  DirectoryInUse,
  type DirectoryLock,
  LOCK_DIRECTORY,
  lockDirectory,
} from "./directory-lock.ts";
export { systemCompressor } from "./compressor.ts";
export { systemDigests } from "./digests.ts";
export { hostDisk, withoutSync } from "./disk.ts";
export { lockEtcdWal } from "./etcd-lock.ts";
export { explainFileError } from "./file-error.ts";
export { failureOf, HostError } from "./host-error.ts";
export { type HttpClientOptions, openHttpClient } from "./http-stream-client.ts";
export { LineWriter, reopenLogsAtHangup } from "./line-writer.ts";
export { listen, type ListenOptions } from "./listen.ts";
export { boundHost, parseListenUrl } from "./listen-url.ts";
export { type HostLogger, LOG_LEVELS, type LogOptions, openLog } from "./log.ts";
export { LogFile } from "./log-file.ts";
export type { LogRotation } from "./log-rotation.ts";
export {
  checkMemberAccess,
  lockMemberDirectories,
  makeMemberDirectories,
  type MemberDirectories,
} from "./member-directories.ts";
export { isMountPoint } from "./mounts.ts";
export { loadNativeCrc32c } from "./native-crc32c.ts";
export { giveOwner } from "./owner.ts";
export { IS_LINUX } from "./platform.ts";
export { openProcessMemory } from "./process-memory.ts";
export { openDescriptors, virtualMemoryBytes } from "./process-stats.ts";
export { withSocketPath } from "./socket-path.ts";
export { keepSelfSigned } from "./self-signed.ts";
export { TlsMaterial, type TlsOptions } from "./tls-material.ts";
export type { PortTransition } from "./tls-transition.ts";
export { JWT_METHODS, type JwtOptions, openJwtSigner } from "./jwt.ts";
