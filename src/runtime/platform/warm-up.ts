/** Shortens the time that a server runs unoptimized code after its start. */
import { setFlagsFromString } from 'node:v8';

/**
 * V8 11 (Node.js 20) optimizes a function only after it has run much bytecode. The many short
 * functions of a request need thousands of requests for that, so the budget is lower here. Later
 * versions count calls instead, and have no such flag.
 *
 * Optimizing those functions takes a fifth of a new cluster's CPU time. The other flags make each
 * compilation smaller, so that it costs less, also when a deoptimization repeats it.
 */
const FLAGS = {
  'interrupt-budget': '--interrupt-budget=8000',
  'max-inlined-bytecode-size-cumulative': '--max-inlined-bytecode-size-cumulative=300',
  'turbo-loop-peeling': '--no-turbo-loop-peeling',
} as const;

/**
 * Sets process-wide V8 flags, so only the `conclave` command calls it, and not the library. Call it
 * once the server has started, because V8 would otherwise optimize code that runs only at startup.
 * A flag that was passed to Node.js keeps its value.
 */
export function optimizeEarly(): void {
  if ('bun' in process.versions || !process.versions.v8.startsWith('11.3.')) return;
  const given = process.execArgv.join(' ').replaceAll('_', '-');
  for (const [name, flag] of Object.entries(FLAGS)) {
    if (!given.includes(name)) setFlagsFromString(flag);
  }
}
