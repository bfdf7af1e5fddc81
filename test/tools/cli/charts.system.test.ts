import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'tap';
import type { Chart } from '../../../machines/chart.js';
import { CHARTS } from '../../../machines/charts.js';
import { drawMachine } from '../../../src/tools/charts/index.js';
import { writeDrawing } from '../../../src/tools/cli/draw-charts.js';
import { conclave } from './child.js';
import { conclaveHere } from './in-process.js';

test('charts: lists the charts, prints one, or writes all to files', async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'conclave-charts-'));
  t.teardown(() => rmSync(cwd, { recursive: true }));
  const names = CHARTS.map(({ name }) => name);
  const [listed, one, all, json] = await Promise.all([
    conclaveHere(['charts', '--list']),
    conclave(['charts', 'task'], { cwd }),
    conclave(['charts', '--format', 'mermaid'], { cwd }),
    conclave(['charts', 'task', 'job', '--format', 'dot', '--out', 'drawn', '--json'], { cwd }),
  ]);
  t.same(
    listed.stdout
      .trim()
      .split('\n')
      .map((line) => line.split(' ')[0]),
    names,
  );
  t.match(one.stdout, /^<svg .*<\/svg>\n$/s);
  t.match(one.stdout, '>idle</text>', 'labels are text');
  for (const text of [one.stdout, 'anew']) writeDrawing(join(cwd, 'task.svg'), text, 'svg');
  t.equal(readFileSync(join(cwd, 'task.svg'), 'utf8'), 'anew');
  t.same(readdirSync(join(cwd, 'charts')).sort(), names.map((name) => `${name}.mmd`).sort());
  t.match(all.stdout, join('charts', 'raft.mmd'));
  const files = ['task', 'job'].map((name) => ({ name, file: join('drawn', `${name}.dot`) }));
  t.same(JSON.parse(json.stdout), { format: 'dot', files });
  t.match(readFileSync(join(cwd, 'drawn', 'job.dot'), 'utf8'), 'digraph "job"');
});

test('charts: overwrites earlier drawings, but no other files', async (t) => {
  const cwd = t.testdir({ 'job.json': '{"mine": true}\n', 'raft.svg': '<svg>mine</svg>' });
  const chart = CHARTS.find(({ name }) => name === 'task') as Chart;
  for (const format of ['mermaid', 'scxml', 'json', 'dot'] as const) {
    const file = join(cwd, 'drawn', format);
    writeDrawing(file, await drawMachine(chart.machine, { format }), format);
    writeDrawing(file, 'anew', format);
    t.equal(readFileSync(file, 'utf8'), 'anew', format);
  }
  for (const [name, format] of [
    ['job.json', 'json'],
    ['raft.svg', 'svg'],
  ] as const) {
    const file = join(cwd, name);
    const before = readFileSync(file, 'utf8');
    const refusal = { code: 'OUTPUT', message: /not a chart; choose another --out/ };
    t.throws(() => writeDrawing(file, 'anew', format), refusal);
    t.equal(readFileSync(file, 'utf8'), before);
  }
});

test('charts: reports a directory that cannot be created', async (t) => {
  const { code, stderr } = await conclaveHere([
    'charts',
    'task',
    '--out',
    '/proc/no/such/directory',
  ]);
  t.equal(code, 1);
  t.match(stderr, /cannot write '.*task\.svg': E.*; choose another --out/);
});

test('charts: an unknown name is a usage error that lists the valid names', async (t) => {
  const { code, stderr } = await conclaveHere(['charts', 'raf']);
  t.equal(code, 2);
  const names = CHARTS.map(({ name }) => name).join(', ');
  t.match(stderr, `there is no chart 'raf'; the charts are ${names}`);
});

const ORDER = `import { and, createMachine, not } from 'xstate';
const on = { SHIP: { guard: and(['isPaid', not('isBlocked')]), target: 'b' } };
export const order = createMachine({ initial: 'a', states: { a: { on, after: { 2000: 'b' } }, b: {} } });
export const other = createMachine({ id: '../Order' });
export const third = createMachine({ id: 'Order' });
export default order;
setInterval(() => {}, 1000);
`;

test('charts: draws the machines of a module that has its own copy of XState', async (t) => {
  const cwd = t.testdir({
    'order.mjs': ORDER,
    'common.cjs':
      "module.exports = require('xstate').createMachine({ initial: 'a', states: { a: {} } });",
  });
  const xstate = fileURLToPath(new URL('../../../../node_modules/xstate-newest', import.meta.url));
  cpSync(xstate, join(cwd, 'node_modules/xstate'), { recursive: true });
  const [svg, json] = await Promise.all([
    conclave(['charts', './order.mjs', 'common.cjs', '--view', 'full'], { cwd }),
    conclave(['charts', 'order.mjs', '--format', 'json', '--out', 'json'], { cwd }),
  ]);
  t.equal(svg.code, 0, svg.stderr);
  const names = ['Order_2.svg', '_Order.svg', 'common.svg', 'order.svg'];
  t.same(readdirSync(join(cwd, 'charts')).sort(), names);
  const drawing = readFileSync(join(cwd, 'charts/order.svg'), 'utf8');
  t.match(drawing, '>SHIP [isPaid and not isBlocked]<');
  t.match(drawing, '>after 2s<');
  t.match(json.stderr, 'warning: order: JSON cannot hold and()');
});

test('charts: explains why a module cannot be drawn', async (t) => {
  const old = import.meta.resolve('xstate-4');
  const cwd = t.testdir({
    'empty.mjs': 'export const answer = 42;',
    'throws.mjs': "throw new Error('no database');",
    'old.mjs': `import x from '${old}'; export const old = x.createMachine({ predictableActionArguments: true });`,
    'typed.ts': '@sealed export class Order { id: string }',
  });
  const messages = {
    'missing.js': /there is no file .*missing\.js/,
    'empty.mjs': /exports no XState machine \(it exports answer\)/,
    'throws.mjs': /failed to load: no database/,
    'old.mjs': /'old' is an XState 4 machine; migrate/,
    'typed.ts': /sealed is not defined\n {2}at typed\.ts:1/,
  };
  for (const [file, message] of Object.entries(messages)) {
    const { code, stderr } = await conclave(['charts', file], { cwd });
    t.not(code, 0, file);
    t.match(stderr, message);
  }
  t.notOk(readdirSync(cwd).includes('charts'));
});
