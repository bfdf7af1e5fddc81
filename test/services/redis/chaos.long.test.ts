/** The tests of `chaos.extended.test.ts`, with a hundred kills of the whole process. */
process.env['CONCLAVE_KILLS'] ??= '100';
await import('./chaos.extended.test.js');
