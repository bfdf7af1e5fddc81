/** The entry point of `module-copy.ts`. It is CommonJS for the reason in `thread-entry.cts`. */
module.exports = async (task: unknown): Promise<string | null> => {
  const { default: run } = await import('./module-copy.js');
  return run(task as Parameters<typeof run>[0]);
};
