export { runGuard } from "./program.ts";
export {
  isBehind,
  readRegistry,
} from "./registrations.ts";
