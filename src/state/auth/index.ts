export { Authorizer } from "./authorizer.ts";
export { parseBasicAuth } from "./basic-auth.ts";
export { applyAuthRequest } from "./changes.ts";
export { completeAuthMode, readAuthMode } from "./enforcement.ts";
export { AUTH_FEATURE, authFields, type AuthResult } from "./feature.ts";
export { planGrant, unloweredPermissions } from "./grants.ts";
export { type AuthReader, AuthStore, wirePermissions } from "./store.ts";
export { ANONYMOUS, type Caller, PermissionType, ROOT } from "./types.ts";
export { bcryptHasher, PASSWORD_BYTES_MAX } from "./bcrypt.ts";
