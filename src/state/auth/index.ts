export { Authorizer } from "./authorizer.ts";
export { parseBasicAuth } from "./basic-auth.ts";
export { applyAuthRequest, needsRoot } from "./changes.ts";
export { migrateAuthMode, readAuthMode, writeAuthMode } from "./enforcement.ts";
export { type AuthReader, AuthStore, wirePermissions } from "./store.ts";
export { ANONYMOUS, type Caller, PermissionType, ROOT } from "./types.ts";
export { bcryptHasher, PASSWORD_BYTES_MAX } from "./bcrypt.ts";
export { authFields } from "./feature.ts";
