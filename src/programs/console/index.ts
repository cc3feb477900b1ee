/** `holdfast console`: a web interface to a cluster, served by a client process. */
export { runConsole } from "./command.ts";
export { type ConsoleOptions, type RunningConsole, startConsole } from "./server.ts";
