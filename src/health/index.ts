/** Assesses a cluster through its client URLs: what `holdfast health` prints, for any program. */
export { type MemberRow, type Assessment, assess, secondsText, bytesText } from "./assess.ts";
export {
  type MemberLook,
  type Look,
  type Asker,
  lookAt,
  listByFirst,
  listByMajority,
  waitingMembers,
} from "./look.ts";
export { checkMember, clusterVerdict } from "./member-check.ts";
export { MetricsPage } from "./metrics-page.ts";
export { tlsHintOf } from "./tls-trouble.ts";
