import { errors, PREFIX_QUOTA_EXCEEDED, RATE_QUOTA_EXCEEDED } from "#errors";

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
  const isOverQuota =
    message.startsWith(PREFIX_QUOTA_EXCEEDED) || message.startsWith(RATE_QUOTA_EXCEEDED);
  return isOverQuota || DENIALS.has(message);
}
