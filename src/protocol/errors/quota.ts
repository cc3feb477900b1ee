/** How the messages of quota refusals start. The rest names the quota, so it varies. */
export const PREFIX_QUOTA_EXCEEDED = "holdfast: prefix quota exceeded";
export const RATE_QUOTA_EXCEEDED = "holdfast: request rate quota exceeded";
