/** Flags for authentication and for access to the HTTP endpoints. */
import type { FlagSpecs } from "./spec.ts";

export const ACCESS_FLAGS = {
  "auth-token": {
    kind: "string",
    agreement: "effect",
    default: "simple",
    help:
      "Type of authentication tokens: simple, or " +
      "jwt,sign-method=METHOD,priv-key=FILE,pub-key=FILE,ttl=5m.",
  },
  "bcrypt-cost": {
    kind: "uint",
    agreement: "value",
    default: "10",
    help: "Cost factor of the bcrypt hashes of passwords.",
  },
  "auth-token-ttl": {
    kind: "uint",
    agreement: "value",
    default: "300",
    help: "Seconds after which an unused simple token expires.",
    zeroIsDefault: true,
  },
  cors: {
    kind: "list",
    agreement: "value",
    default: "",
    help: "Origins of the web pages that may call the HTTP API. * allows all.",
  },
  "host-whitelist": {
    kind: "list",
    agreement: "none",
    default: "*",
    help: "Host names accepted in the Host header of HTTP requests without TLS. * allows all.",
  },
} as const satisfies FlagSpecs;
