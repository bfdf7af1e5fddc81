/** The entry point of an attempt's thread. It is CommonJS for the reason in `thread-entry.cts`. */
module.exports = async (request: unknown): Promise<unknown> => {
  const { default: run } = await import('./attempt-worker.js');
  return run(request as Parameters<typeof run>[0]);
};
