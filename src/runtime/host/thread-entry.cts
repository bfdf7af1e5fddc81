/**
 * The entry point that Piscina loads in an actor's thread. It is CommonJS so that it can load the
 * ES modules with `import()`. Piscina would `require` them. A loader such as tsx then compiles them
 * to CommonJS, and the user's module would import a second copy of each class.
 */
module.exports = async (boot: unknown): Promise<never> => {
  const { default: runThread } = await import('./worker-entry.js');
  return runThread(boot as Parameters<typeof runThread>[0]);
};
