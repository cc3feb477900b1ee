export { AGENT_DATA_DIRECTORY } from "./agent-socket.ts";
export { runDisaster } from "./command.ts";
export { recoverStopped } from "./with-agent.ts";
