/** Extracts the names of all simulator checks from the source. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { pathsBelow } from '../../paths-below.js';

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url));

/** The folders that contain checks. Files of injected bugs name invariants but check nothing. */
const FOLDERS = [
  'machines',
  'src/tools/sim',
  'src/tools/scenarios',
  'src/tools/durable-sim',
  'src/tools/replicated-sim',
  'src/tools/cli',
];
const IS_BUG_FILE = /[/-]bugs(\/|\.ts$)/;

/** `fail('S6', …)`, `violate('raft.L2', …)`, `invariant('ledger.once', …)`. */
const CALLED = /\b(?:fail|violate|invariant)\(\s*['`]([^'`$]+)['`]/g;
/** `'S17: two configurations …'`, `'L8'`, and the `L1:` of a table of promises. */
const NUMBERED = /(?:['`.]|^\s+)([SL]\d+[a-z]?)(?=['`:])/gm;
/** The checks of a run as a whole. */
const GENERAL = /(?:nameOf\(|invariant: )'(final|liveness|determinism|exception)'/g;

/** Returns the files that report each violation name. */
export function namesOfChecks(): ReadonlyMap<string, readonly string[]> {
  const found = new Map<string, string[]>();
  for (const folder of FOLDERS) {
    for (const entry of pathsBelow(join(ROOT, folder))) {
      const file = `${folder}/${entry}`;
      if (!file.endsWith('.ts') || IS_BUG_FILE.test(file) || file === 'src/tools/sim/invariants.ts')
        continue;
      const text = withoutComments(readFileSync(join(ROOT, file), 'utf8'));
      for (const pattern of [CALLED, NUMBERED, GENERAL]) {
        for (const [, name = ''] of text.matchAll(pattern)) {
          const files = found.get(name) ?? [];
          if (!files.includes(file)) found.set(name, [...files, file]);
        }
      }
    }
  }
  return found;
}

function withoutComments(text: string): string {
  return text.replace(/^\s*(\/\*|\*|\/\/).*$/gm, '');
}
