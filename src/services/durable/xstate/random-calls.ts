/** Detects whether a user's function asks for random values. */
import nodeCrypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { Patches } from '../../../runtime/support/patches.js';
import { setTimeout } from '../../../runtime/support/timers.js';

/** Calls `onCall` whenever `run` calls a random function. Those functions keep their results. */
export function watchRandomCalls<T>(onCall: () => void, run: () => T): T {
  const functions: [owner: object, names: string[]][] = [
    [Math, ['random']],
    [globalThis.crypto, ['randomUUID', 'getRandomValues']],
    [nodeCrypto, ['randomUUID', 'randomUUIDv7', 'randomBytes', 'randomFillSync', 'randomInt']],
  ];
  const patches = new Patches();
  for (const [owner, names] of functions) {
    for (const name of names) {
      patches.intercept(owner, name, (real, self, given) => {
        onCall();
        return Reflect.apply(real, self, given);
      });
    }
  }
  updateNamedImports();
  try {
    return run();
  } finally {
    patches.undo();
    updateNamedImports();
  }
}

/** Named imports, as in `import { randomUUID } from 'node:crypto'`, change only with this call. */
function updateNamedImports(): void {
  // The call covers all modules, so named imports would keep a test's fake timers after the test.
  if (globalThis.setTimeout === setTimeout) syncBuiltinESMExports();
}
