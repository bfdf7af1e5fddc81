import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'tap';
import { pathsBelow } from '../paths-below.js';
import { isForChecker } from './worlds.js';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const FOLDER = 'src/tools/scenarios';

/** They compare the system with a right one of their own. */
const HAS_ITS_OWN = new Set(['src/tools/scenarios/redis/checker.ts']);

/** `import { type A, B } from '../x.js'`, but for those of types alone. */
const IMPORTS = /^import \{([^}]*)\} from '(\.[^']*)\.js'/gm;
/** Classes, and the definitions of actors. */
const IS_PART = /^([A-Z][a-z]+[A-Za-z]*|[a-z]+Actor)$/;

test('mutants: no checker constructs the system, which would then lack the mutant', (t) => {
  let count = 0;
  for (const entry of pathsBelow(join(ROOT, FOLDER))) {
    const file = `${FOLDER}/${entry}`;
    if (!file.endsWith('.ts') || HAS_ITS_OWN.has(file)) continue;
    for (const [, names = '', from = ''] of readFileSync(join(ROOT, file), 'utf8').matchAll(
      IMPORTS,
    )) {
      const imported = `${posix.join(file, '..', from)}.ts`;
      if (!/^actors\/(client|durable|kv|mover|raft|rsm|shards)\//.test(imported)) continue;
      const parts = names.split(',').map((name) => name.trim());
      if (!parts.some((name) => IS_PART.test(name))) continue;
      count++;
      t.notOk(isForChecker(file, imported), `${file} builds with ${imported}`);
    }
  }
  t.ok(count > 0);
  t.end();
});
