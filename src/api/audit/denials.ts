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

/** Whether the error message means that access was denied or a quota was exceeded. */
export function isDenial(message: string): boolean {
  const isOverQuota =
    message.startsWith(PREFIX_QUOTA_EXCEEDED) || message.startsWith(RATE_QUOTA_EXCEEDED);
  return isOverQuota || DENIALS.has(message);
}
