/**
 * The entry point that Piscina loads in an actor's thread. It is CommonJS so that it can load the
 * ES modules with `import()`. Piscina would `require` them, and killing a thread inside the
 * `require` of an ES module crashes the process (Node 20: "IsGraphAsync must be used on an
 * instantiated module").
 */
module.exports = async (boot: unknown): Promise<never> => {
  const { default: runThread } = await import('./worker-entry.js');
  return runThread(boot as Parameters<typeof runThread>[0]);
};
