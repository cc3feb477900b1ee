export { Code } from "./code.ts";
export { EtcdError } from "./error.ts";
export { TOO_MANY_OPEN } from "./memory.ts";
export { PREFIX_QUOTA_EXCEEDED, RATE_QUOTA_EXCEEDED } from "./quota.ts";
export { codeName, statusText } from "./status-text.ts";
export { type ErrorId, errors } from "./table.ts";
