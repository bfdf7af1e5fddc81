/**
 * The entry point that Piscina loads in an attempt's thread. It is CommonJS so that it can load the
 * ES modules with `import()`. Piscina would `require` them, and killing a thread during the
 * `require` of an ES module crashes the whole process (Node.js 20: "IsGraphAsync must be used on an
 * instantiated module").
 */
module.exports = async (request: unknown): Promise<unknown> => {
  const { default: run } = await import('./attempt-worker.js');
  return run(request as Parameters<typeof run>[0]);
};
