import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, join, posix } from 'node:path';
import { test } from 'tap';
import type { AnyStateNode } from 'xstate';
import { CHARTS } from '../../machines/charts.js';
import { PROJECT_SCRIPTS } from '../../src/tools/cli/init-run.js';
import { pathsBelow } from '../paths-below.js';
import { anchorsOf, DOCUMENTS, fileNamesOf, linksOf, pathsOf, ROOT } from './documents.js';

const read = (name: string): string => readFileSync(join(ROOT, name), 'utf8');

test('documents: every link and every mentioned path exists', (t) => {
  const folders = ['machines', 'actors', 'src', 'test', 'bench'];
  const files = folders.flatMap((it) => pathsBelow(join(ROOT, it)));
  const names = new Set(files.map((path) => basename(path)));
  for (const document of DOCUMENTS) {
    const text = read(document);
    for (const name of fileNamesOf(text)) t.ok(names.has(name), `${document}: ${name}`);
    for (const target of linksOf(text)) {
      const [path = '', anchor] = target.split('#');
      const file = path === '' ? document : posix.join(posix.dirname(document), path);
      const isThere = existsSync(join(ROOT, file));
      t.ok(isThere, `${document}: ${target}`);
      if (isThere && anchor !== undefined) {
        t.ok(anchorsOf(read(file)).has(anchor), `${document}: ${target} names a heading`);
      }
    }
    for (const path of pathsOf(text)) t.ok(existsSync(join(ROOT, path)), `${document}: ${path}`);
  }
  t.end();
});

test('charts: a reference to one of our documents names an existing heading', (t) => {
  const visit = (node: AnyStateNode): void => {
    const { source = '' } = (node.meta ?? {}) as { source?: string };
    const [, path, anchor] = /^(docs\/[^#, ]+)(?:#([\w-]+))?/.exec(source) ?? [];
    if (path !== undefined) {
      const isThere = existsSync(join(ROOT, path));
      t.ok(isThere && (anchor === undefined || anchorsOf(read(path)).has(anchor)), source);
    }
    for (const child of Object.values(node.states)) visit(child);
  };
  for (const { machine } of CHARTS) visit(machine.root);
  t.end();
});

test('documents: each script that is named is in package.json, or in a new project', (t) => {
  const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> };
  for (const document of DOCUMENTS) {
    for (const [, script = ''] of read(document).matchAll(/npm run ([a-z:]+)/g)) {
      t.ok(script in scripts || script in PROJECT_SCRIPTS, `${document}: npm run ${script}`);
    }
  }
  t.end();
});

test('README: every linked file is in the package', (t) => {
  const { files } = JSON.parse(read('package.json')) as { files: string[] };
  for (const target of linksOf(read('README.md'))) {
    const path = target.split('#')[0] as string;
    t.ok(
      files.some((it) => path === it || path.startsWith(`${it}/`)),
      target,
    );
  }
  t.end();
});

test('README: every page is at most two clicks away', (t) => {
  const pagesLinkedFrom = (page: string): string[] =>
    linksOf(read(page))
      .map((target) => posix.join(posix.dirname(page), target.replace(/#.*/, '')))
      .filter((it) => it.endsWith('.md'));
  const near = pagesLinkedFrom('README.md');
  const reached = new Set(['README.md', ...near, ...near.flatMap(pagesLinkedFrom)]);
  for (const page of DOCUMENTS) t.ok(reached.has(page), page);
  t.end();
});

test('ARCHITECTURE: each page of docs/inside/ is in its tables', (t) => {
  const linked = linksOf(read('ARCHITECTURE.md'));
  const pages = DOCUMENTS.filter((it) => posix.dirname(it) === 'docs/inside');
  for (const page of pages) t.ok(linked.includes(page), page);
  t.end();
});

test('each folder of the code is described', (t) => {
  const layers = ['runtime', 'store', 'services', 'tools'].map((it) => `src/${it}`);
  const page = read('ARCHITECTURE.md');
  for (const parent of ['machines', 'actors', ...layers]) {
    for (const entry of readdirSync(join(ROOT, parent), { withFileTypes: true })) {
      const path = `${parent.replace('src/', '')}/${entry.name}/`;
      if (entry.isDirectory()) t.ok(page.includes(`\`${path}\``), path);
    }
  }
  t.end();
});
