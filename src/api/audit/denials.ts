import { errors } from "#errors";

const DENIALS: ReadonlySet<string> = new Set(
  [
    errors.AuthFailed,
    errors.AuthOldRevision,
    errors.InvalidAuthToken,
    errors.NoPasswordUser,
    errors.NoSpace,
    errors.PermissionDenied,
    errors.UserEmpty,
  ].map(({ message }) => message),
);

/** Whether an error with this text refuses a request for its credentials or for a quota. */
export function isDenial(message: string): boolean {
  return DENIALS.has(message) || /^holdfast: [a-z ]+ quota exceeded/.test(message);
}
