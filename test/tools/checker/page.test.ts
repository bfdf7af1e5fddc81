import { runInNewContext } from 'node:vm';
import { test } from 'tap';
import { Budget } from '../../../src/tools/checker/budget.js';
import { historyPage } from '../../../src/tools/checker/page/history-page.js';
import { models, type Operation } from '../../../src/tools/checker/public.js';
import { examine } from '../../../src/tools/checker/verify.js';
import { FakeDocument } from './fake-document.js';
import { append, get, put } from './operations.js';

const hostile = '</script><script src="https://example.com/x.js">';
const history: Operation[] = [
  { ...put('c10', hostile, [0, 10]), key: hostile },
  ...[put('c2', '1', [0, 1000]), put('c10', '2', [2000, 3000]), append('c3', '3', [2500, null])],
  ...[get('c3', '2', [3500, 3600]), get('c2', '1', [4000, 5000]), get('c10', '2', [6000, 7000])],
];

function pageOf(operations: readonly Operation[]): string {
  const examination = examine(operations, models.kv, {});
  const budget = new Budget({});
  return historyPage({ title: 'a <b> history', model: models.kv, examination, budget });
}

const scriptsOf = (page: string) =>
  [...page.matchAll(/<script([^>]*)>([\s\S]*?)<\/script>/g)].map(([, kind, text = '']) => ({
    kind,
    text,
  }));

/** The page with its script running. */
function opened(page: string): FakeDocument {
  const document = new FakeDocument();
  const [data, script] = scriptsOf(page);
  document.getElementById('data').ownText = data?.text ?? '';
  document.getElementById('dim').checked = true;
  runInNewContext(script?.text ?? '', document.globals());
  return document;
}

test('history page: it is one self-contained file, and values are escaped', (t) => {
  const page = pageOf(history);
  t.same(
    scriptsOf(page).map(({ kind }) => kind),
    [' type="application/json" id="data"', ''],
  );
  const elements = page.replace(/<script[\s\S]*?<\/script>/g, '');
  t.notMatch(elements, /\ssrc=|@import|url\(|https?:|<link(?! rel="icon" href="data:,">)/);
  t.match(page, /Content-Security-Policy" content="default-src 'none'/);
  t.match(page, '<title>a &lt;b&gt; history: not linearizable</title>');
  t.match(pageOf([]), /The history is empty/);
  t.end();
});

test('history page: the failing key comes first, with its failing operation marked and explained', (t) => {
  const document = opened(pageOf(history));
  const byId = (id: string) => document.getElementById(id);
  const [first, second] = byId('key').children;
  t.equal(first?.textContent, '✗ k (6)');
  t.equal(second?.textContent, `✓ ${hostile} (1)`);
  t.equal(byId('details-title').textContent, 'get -> "1"');
  t.match(byId('details').textContent, /No order explains this result/);
  const failing = byId('plot').querySelector('.failing');
  t.match(failing?.attributes.get('aria-label'), 'c2: get -> "1", 4 µs to 5 µs, no order');
  t.ok(byId('plot').querySelector('.instant'), 'the instant is drawn');
  t.match(byId('steps').textContent, /put "2" ⇒ "2" .*✗ then get -> "1" of c2 cannot return$/);
  t.match(byId('plot').textContent, /c2 +c3 +c10/, 'the rows are in the order of the clients');
  t.end();
});

test('history page: hovering and the keyboard show the states around an operation', (t) => {
  const document = opened(pageOf(history));
  const byId = (id: string) => document.getElementById(id);
  const plot = byId('plot');
  const second = plot.all().find(({ attributes }) => attributes.get('data-op') === '1');
  plot.fire('pointermove', { target: second, buttons: 0 });
  t.equal(byId('details-title').textContent, 'put "2"');
  t.match(
    byId('details').textContent,
    /2nd of \d in the longest .* state before "1" state after "2"/,
  );
  plot.fire('pointerleave');
  t.equal(byId('details-title').textContent, 'get -> "1"', 'back to the chosen one');
  const press = (key: string) =>
    document.fire('keydown', { key, target: plot.querySelector('.failing') ?? plot });
  press('ArrowLeft');
  t.equal(byId('details-title').textContent, 'put "1"', 'the same client, earlier');
  press('.');
  t.equal(byId('details-title').textContent, 'put "2"', 'the next of the order');
  press('f');
  t.equal(byId('details-title').textContent, 'get -> "1"', 'the failing one');
  byId('core').onchange?.({ target: { checked: true } });
  t.equal(plot.all().filter(({ classes }) => classes.includes('op')).length, 3);
  byId('key').onchange?.({ target: { value: '1' } });
  t.equal(plot.all().filter(({ classes }) => classes.includes('op')).length, 1, 'another key');
  t.end();
});

test('history page: linearized operations are not dimmed, and failures are mentioned only if present', (t) => {
  const document = opened(pageOf(history));
  const steps = document.getElementById('steps').children.length;
  const bars = document.getElementById('plot').all();
  const bright = bars.filter(
    ({ classes }) => classes.includes('op') && !classes.includes('outside'),
  );
  // The order ends with a line about the operation that fails.
  t.ok(bright.length >= steps, `${bright.length} of ${steps} are as they were`);
  const isDimmed = () => document.getElementById('plot').querySelector('.outside') !== null;
  t.ok(isDimmed());
  document.getElementById('dim').checked = false;
  document.getElementById('dim').onchange?.({});
  t.notOk(isDimmed(), 'the checkbox takes effect at once');
  const page = pageOf([put('c1', '1', [0, 10])]);
  t.match(page, '[hidden] { display: none !important; }');
  for (const words of ['dim the rest', 'no order explains it</span>', 'failing point ·']) {
    const line = page.split('\n').find((it) => it.includes(words)) ?? '';
    t.match(line, / hidden>[^\n]*/, `${words}: hidden`);
  }
  t.end();
});
