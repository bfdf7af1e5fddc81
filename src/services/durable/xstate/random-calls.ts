/** Detects whether a user's function asks for random values. */
import nodeCrypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { setTimeout } from '../../../runtime/support/timers.js';

/** Calls `onCall` whenever `run` calls a random function. Those functions keep their results. */
export function watchRandomCalls<T>(onCall: () => void, run: () => T): T {
  const functions: [owner: object, names: string[]][] = [
    [Math, ['random']],
    [globalThis.crypto, ['randomUUID', 'getRandomValues']],
    [nodeCrypto, ['randomUUID', 'randomUUIDv7', 'randomBytes', 'randomFillSync', 'randomInt']],
  ];
  const undos = functions.flatMap(([owner, names]) => names.map((it) => wrap(owner, it, onCall)));
  updateNamedImports();
  try {
    return run();
  } finally {
    for (const undo of undos) undo();
    updateNamedImports();
  }
}

/** Named imports, as in `import { randomUUID } from 'node:crypto'`, change only with this call. */
function updateNamedImports(): void {
  // The call covers all modules, so named imports would keep a test's fake timers after the test.
  if (globalThis.setTimeout === setTimeout) syncBuiltinESMExports();
}

/** Returns a function that restores the method, which may be an inherited one. */
function wrap(owner: object, name: string, onCall: () => void): () => void {
  // Node.js 26.0 has no `randomUUIDv7`.
  if (!(name in owner)) return () => {};
  const before = Object.getOwnPropertyDescriptor(owner, name);
  const value = new Proxy(Reflect.get(owner, name), {
    apply(real, self, given) {
      onCall();
      return Reflect.apply(real, self, given);
    },
  });
  Reflect.defineProperty(owner, name, { value, configurable: true });
  return () => {
    if (before === undefined) Reflect.deleteProperty(owner, name);
    else Reflect.defineProperty(owner, name, before);
  };
}
