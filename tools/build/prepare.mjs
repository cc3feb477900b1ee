/**
 * npm's `prepare` script: builds dist/ when the package is installed from git or from a directory.
 * An `npm install` inside a checkout builds nothing, so that a compile error cannot fail it.
 */
import { realpathSync } from "node:fs";
import { ROOT, setUp } from "./setup.mjs";

const isInCheckout = `${realpathSync(process.env.INIT_CWD ?? ".")}/`.startsWith(`${ROOT}/`);
if (!isInCheckout || process.env.npm_config_global === "true") process.exitCode = setUp() ? 0 : 1;
