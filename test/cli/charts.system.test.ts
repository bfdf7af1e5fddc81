import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'tap';
import type { Chart } from '../../machines/chart.js';
import { CHARTS } from '../../machines/charts.js';
import { drawMachine } from '../../src/charts/index.js';
import { writeDrawing } from '../../src/cli/draw-charts.js';
import { conclave } from './child.js';

test('charts: a list, one on standard output, all as files', async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'conclave-charts-'));
  t.teardown(() => rmSync(cwd, { recursive: true }));
  const names = CHARTS.map(({ name }) => name);
  const [listed, one, all, json] = await Promise.all([
    conclave(['charts', '--list'], { cwd }),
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

test('charts: drawings are drawn anew, and files that are none are left alone', async (t) => {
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

test('charts: where no directory can be made is said', async (t) => {
  const { code, stderr } = await conclave(['charts', 'task', '--out', '/proc/no/such/directory']);
  t.equal(code, 1);
  t.match(stderr, /cannot write '.*task\.svg': E.*; choose another --out/);
});

test('charts: what is not there is wrong usage, with the names', async (t) => {
  const { code, stderr } = await conclave(['charts', 'raf']);
  t.equal(code, 2);
  const names = CHARTS.map(({ name }) => name).join(', ');
  t.match(stderr, `there is no chart 'raf'; the charts are ${names}`);
});
