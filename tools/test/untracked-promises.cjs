/**
 * Preloaded into simulations. The test runner tracks every promise, to name the test that left a
 * rejection unhandled. That takes a quarter of a simulation's time. Without it, such a rejection
 * still fails the file.
 */
const asyncHooks = require("node:async_hooks");

const { createHook } = asyncHooks;
asyncHooks.createHook = (options) => createHook({ ...options, trackPromises: false });
