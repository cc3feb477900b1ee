export { withAccessControl } from "./access-control.ts";
export { JsonGateway } from "./gateway.ts";
