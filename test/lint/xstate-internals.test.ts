import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'tap';
import { ROOT } from '../docs/documents.js';

test("lint: no further file may use XState's private members", async (t) => {
  const cwd = t.testdir({
    src: {
      'access.ts': 'snapshot._nodes.length;',
      'pattern.ts': 'const { status, _nodes: states } = snapshot;',
      'internal.ts': 'machine.idMap.get(id);',
      'unused.ts': 'const run = (_event, _from) => snapshot.value;',
    },
  });
  const script = join(ROOT, 'lint/xstate-internals.mjs');
  const { status, stderr } = spawnSync(process.execPath, [script], { cwd, encoding: 'utf8' });
  t.same(
    [status, stderr.match(/^[^:]+(?=:)/gm)?.sort()],
    [1, ['src/access.ts', 'src/internal.ts', 'src/pattern.ts']],
  );
});
