export { runSubnet } from "./commands/program.ts";
