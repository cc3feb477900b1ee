/** Loads node:tls on first use, because loading it parses all of Node.js's root certificates. */
export const nodeTls = () => process.getBuiltinModule("node:tls");
