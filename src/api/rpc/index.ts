export { openRpc, type Rpc } from "./services.ts";
