export { openV2Api, type V2Api } from "./api.ts";
