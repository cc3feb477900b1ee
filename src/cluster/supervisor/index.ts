export { type Answer, type FactsTransport, PeerDirectory, waitForCallers } from "./directory.ts";
export { factsRoutes, httpFacts, NoFacts } from "./facts-api.ts";
export { PlainHost, type PlainHostOptions } from "./plain-host.ts";
export { ReplacedFile } from "./replaced-file.ts";
export { type SupervisedHost, Supervisor } from "./supervisor.ts";
export { MemberRemoved, type MemberRun, RestartingMember } from "./restarts.ts";
export { WaitFile } from "./wait-file.ts";
