/**
 * Preloaded into a member. SIGUSR2 makes it hold 256 MiB, and the next one turns that into
 * garbage.
 */
const ballast = [];

process.on("SIGUSR2", () => {
  if (ballast.pop() === undefined) ballast.push(Buffer.alloc(256 * 2 ** 20, 1));
});
