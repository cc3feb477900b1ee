export * from "./outbound.ts";
export { cgroupMemoryLimit } from "./process/cgroup-memory.ts";
export { ClientCertificates } from "./credentials/client-certificates.ts";
export {
  type ConnectionAdmission,
  ConnectionGate,
  connectionsMaxOf,
  descriptorLimit,
} from "./net/connection-gate.ts";
export {
  DirectoryInUse,
  type DirectoryLock,
  LOCK_DIRECTORY,
  lockDirectory,
  shareDirectory,
} from "./files/directory-lock.ts";
export { systemCompressor } from "./system/compressor.ts";
export { systemDigests } from "./system/digests.ts";
export { hostDisk, withoutSync } from "./files/disk.ts";
export { lockEtcdWal } from "./files/etcd-lock.ts";
export { explainFileError } from "./files/file-error.ts";
export { failureOf, HostError } from "./system/host-error.ts";
export { type HttpClientOptions, openHttpClient } from "./http/http-stream-client.ts";
export { handleHangup } from "./logging/hangup.ts";
export { FileCheck } from "./files/file-check.ts";
export { reachFileSystem, reportingHang } from "./files/hung-paths.ts";
export { LineWriter } from "./logging/line-writer.ts";
export { HEADERS_TIMEOUT_MS, listen, type ListenOptions } from "./http/listen.ts";
export { boundHost, parseListenUrl } from "./net/listen-url.ts";
export { type HostLogger, LOG_LEVELS, type LogOptions, openLog } from "./logging/log.ts";
export { LogFile } from "./logging/log-file.ts";
export type { LogRotation } from "./logging/log-rotation.ts";
export {
  checkMemberAccess,
  lockMemberDirectories,
  makeMemberDirectories,
  type MemberDirectories,
} from "./files/member-directories.ts";
export { isMountPoint } from "./files/mounts.ts";
export { sha256OfFile } from "./files/hash-file.ts";
export { withRealPaths } from "#native";
export { buildDraft, removeDraft } from "./files/draft-directory.ts";
export { asMemberUser, asUser, giveOwner } from "./files/owner.ts";
export { forEachEntry, pinDirectory } from "./files/pinned-directory.ts";
export { IS_LINUX } from "#native";
export { freeYoungBuffers } from "./process/free-young-buffers.ts";
export { openProcessMemory, youngMemory } from "./process/process-memory.ts";
export { trimRegularly } from "./process/trim-memory.ts";
export { countDescriptors, openDescriptors, virtualMemoryBytes } from "./process/process-stats.ts";
export { withSocketPath } from "./files/socket-path.ts";
export { keptChainOf, refusalOfChain } from "./tls/relayed-chain.ts";
export { keepSelfSigned } from "./tls/self-signed.ts";
export { TlsMaterial, type TlsOptions } from "./tls/tls-material.ts";
export type { PortTransition } from "./tls/tls-transition.ts";
export { JWT_METHODS, type JwtOptions, openJwtSigner } from "./credentials/jwt.ts";
export { measureCpuWait } from "./process/cpu-wait.ts";
