export { runGuard } from "./program.ts";
export {
  isBehind,
  readRegistry,
  type RegisteredGuard,
  type Registry,
  type RegistryOptions,
  type Switchover,
} from "./registrations.ts";
