/**
 * The fixed beginnings of the error messages for an exceeded quota. The rest of each message
 * identifies the quota, so it varies.
 */
export const PREFIX_QUOTA_EXCEEDED = "holdfast: prefix quota exceeded";
export const RATE_QUOTA_EXCEEDED = "holdfast: request rate quota exceeded";
