/** The tests of `chaos.system.test.ts`, with a hundred kills of the whole process. */
process.env['CONCLAVE_KILLS'] ??= '100';
await import('./chaos.system.test.js');
