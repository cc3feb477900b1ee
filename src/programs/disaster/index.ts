export { AGENT_DATA_DIRECTORY } from "./agent-socket.ts";
export { runDisaster } from "./command.ts";
export { recoverStopped, restoreStopped } from "./with-agent.ts";
