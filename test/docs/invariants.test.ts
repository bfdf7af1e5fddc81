import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'tap';
import { SCENARIOS } from '../../src/tools/sim/index.js';
import { INVARIANTS, invariantIdOf } from '../../src/tools/sim/invariants.js';
import { namesOfChecks, ROOT } from '../sim/check-names.js';
import { unpadded } from './documents.js';

const PAGE = join(ROOT, 'docs/invariants.md');
const TITLES = ['Id', 'Name', 'What must hold', 'Checked in', 'Injected bugs'];

function table(): string {
  const checks = namesOfChecks();
  const caughtBy = SCENARIOS.flatMap((it) => Object.entries(it.caughtBy ?? {}));
  const rows = [...INVARIANTS].map(([id, { name, says }]) => {
    const files = [...checks].filter(([it]) => invariantIdOf(it) === id).flatMap(([, at]) => at);
    const places = [...new Set(files)].sort().map((file) => `[${basename(file)}](../${file})`);
    const bugs = caughtBy.filter(([, ids]) => ids.includes(id)).map(([bug]) => `\`${bug}\``);
    return [id, name, says, places.join(', '), bugs.join(', ')];
  });
  const lines = [TITLES, TITLES.map(() => '---'), ...rows].map((row) => `| ${row.join(' | ')} |`);
  return `${lines.join('\n')}\n`;
}

test('docs/invariants.md: the table matches the registry (UPDATE=1 regenerates it)', (t) => {
  const page = readFileSync(PAGE, 'utf8');
  const from = page.search(/^\| Id /m);
  t.ok(from > 0);
  const real = page.slice(0, from) + table();
  if (process.env['UPDATE'] === '1') writeFileSync(PAGE, real);
  else t.equal(unpadded(page), unpadded(real), 'UPDATE=1 node dist/test/docs/invariants.test.js');
  t.end();
});
