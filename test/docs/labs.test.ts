import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { SIMULATED_TESTS } from '../../src/tools/labs/catalog.js';
import { COURSE, labOf } from '../../src/tools/labs/course.js';
import { planOf } from '../conformance/plan-of.js';
import { linksOf, ROOT } from './documents.js';

const LABS_PAGE = readFileSync(join(ROOT, 'docs/start/labs.md'), 'utf8');
const PAGE = readFileSync(join(ROOT, 'src/tools/viz/page/index.html'), 'utf8');

// `links.test.ts` checks that the linked files exist.
test('the manual has a row for each lab, with its source, command and view', async (t) => {
  const rows = (LABS_PAGE.match(/^\| \d.*/gm) ?? []).map((row) => row.split(/ *\| */).slice(1));
  t.same(
    rows.map(([id, title, , command]) => [id, title, command]),
    COURSE.map(({ id, title }) => [id, title, `\`npm run lab ${id}\``]),
  );
  for (const [id, , source = '', , view = ''] of rows) {
    const [, panel, name] = /^_(.+)_ in `(\w+)`$/.exec(view) ?? [];
    t.ok(linksOf(source).length > 0, `${id} links to its source`);
    t.ok(PAGE.includes(`>${panel}<`), `the playground has the panel ${panel}`);
    t.ok(
      SIMULATED_TESTS.some((it) => it.name === name && labOf(it).id === id),
      `${id} has ${name}`,
    );
  }
});

test('each lab command in the manual selects tests', async (t) => {
  for (const [line, words = ''] of LABS_PAGE.matchAll(/npm run lab ([^`#\n]+)/g)) {
    const args = words
      .trim()
      .split(' ')
      .filter((word) => word !== '--');
    t.type(planOf(args), 'object', line);
  }
});
