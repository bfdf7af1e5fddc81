/** Shortens the time that a server runs unoptimized code after its start. */
import { setFlagsFromString } from 'node:v8';

/**
 * V8 11 (Node.js 20) optimizes a function after it has run 66 KB of bytecode several times. The
 * many short functions of a request need thousands of requests for that. Later versions count calls
 * instead, and have no such flag.
 */
const INTERRUPT_BUDGET_BYTES = 25_000;

/** Sets a process-wide V8 flag, so only the `conclave` command calls it, and not the library. */
export function optimizeEarly(): void {
  const isSet = process.execArgv.some((it) => /^--interrupt.budget/.test(it));
  if (isSet || 'bun' in process.versions || !process.versions.v8.startsWith('11.3.')) return;
  setFlagsFromString(`--interrupt-budget=${INTERRUPT_BUDGET_BYTES}`);
}
