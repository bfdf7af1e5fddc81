import { test } from 'tap';
import { type Choice, formatKeep, parseKeep } from '../../../src/tools/sim/choices.js';
import { shrink } from '../../../src/tools/sim/shrink.js';
import { drawDiagram } from '../../../src/tools/sim/story/diagram.js';
import { storyOf } from '../../../src/tools/sim/story/story.js';
import { type Scenario, simulate } from '../../../src/tools/sim-api/index.js';

/** Fails with two nodes, outage 7, and calls 3 and 40. Without call 3, it fails differently. */
const needle: Scenario = {
  name: 'needle',
  description: '',
  defaultNodes: 5,
  bugs: {},
  start: ({ sim, nodes }) => {
    const seen = new Set<string>();
    for (let at = 1; at <= 50; at++) {
      sim.after(1000 * at, () => {
        if (sim.allowsFault('outage', 'a', `has outage ${at}`)) seen.add(`outage ${at}`);
        if (sim.allowsOperation('call', 'b', `makes\ncall ${at}`)) seen.add(`call ${at}`);
        if (at < 50 || nodes < 2 || !seen.has('outage 7') || !seen.has('call 40')) return;
        sim.violate(seen.has('call 3') ? 'needle' : 'other', 'a lost a call');
      });
    }
    const faults = { actors: [], servers: [], network: [], classes: [] };
    return { faults, isDone: () => true, livenessMicros: 1 };
  },
};
const run = { scenario: needle, seed: 1 };

test('shrink: keeps exactly what the same invariant needs to fail', (t) => {
  const shrunk = shrink(run, 400_000);
  t.same(shrunk?.from, { faults: 50, operations: 50, nodes: 5 });
  t.same(shrunk?.to, { faults: 1, operations: 2, nodes: 2 });
  t.equal(shrunk?.options.keep, 'call:3+40,outage:7');
  t.equal(simulate({ ...run, ...shrunk?.options }).violations[0]?.invariant, 'needle');
  t.equal(shrink({ ...run, nodes: 1 }), undefined, 'a passing run has nothing to shrink');
  t.end();
});

test('shrink: does not turn one exception into another', (t) => {
  const start: Scenario['start'] = (world) => {
    const calls = [1, 2, 3].filter(() => world.sim.allowsOperation('early', 'b', 'calls'));
    world.sim.after(1, () => {
      throw new Error(calls.includes(2) ? `overflow after ${calls.length} calls` : 'no account');
    });
    return needle.start(world);
  };
  t.equal(shrink({ ...run, scenario: { ...needle, start } }, 50_000)?.options.keep, 'early:2');
  t.end();
});

test('keep: a misspelt source cannot make a replay pass', (t) => {
  t.throws(() => simulate({ ...run, keep: 'call:3+40,outgae:7' }), /'outgae'.*call, outage/);
  t.same(simulate({ ...run, keep: 'call:3+40,outage:8' }).violations, []);
  t.end();
});

test('story: a long run has 40 lines, and ends with the violation', (t) => {
  const lines = storyOf(run)?.lines.join('\n').split('\n');
  t.equal(lines?.length, 40);
  t.equal(lines?.at(-1), 'Violation of "needle" at 50 ms: a lost a call.');
  t.end();
});

test('story: wraps long texts within 100 columns, and keeps their ends', (t) => {
  const start: Scenario['start'] = (world) => {
    world.sim.after(1, () => {
      world.sim.narrate('a', `stores ${'x'.repeat(5000)} twice`);
      world.sim.violate('long', `a has ${'many '.repeat(5000)}duplicates`);
    });
    return needle.start(world);
  };
  const lines = storyOf({ ...run, scenario: { ...needle, start } })?.lines ?? [];
  t.ok(lines.length <= 40 && lines.every((it) => it.length <= 100));
  t.match(lines.join(' '), /a stores.*twice.*a has.*duplicates\.$/);
  t.end();
});

test('story: arrows point from the sender to the receiver', (t) => {
  const row = { atMicros: 5000, symbol: 'F1', text: 'text', weight: 0 };
  const rows = [
    { ...row, from: 'n1', actor: 'n3' },
    { ...row, from: 'n2', actor: 'n1' },
  ];
  t.same(drawDiagram(rows, ['n1', 'n2', 'n3']), [
    'ms  n1   n2   n3',
    ' 5  +-------->F1   text',
    ' 5  F1<--+    |    text',
  ]);
  t.end();
});

test('keep: a list selects the choices that it was made from, and a bad list is refused', (t) => {
  const all = [1, 2, 3, 4, 5].map((number): Choice => {
    return { kind: 'fault', source: 'crash', number, actor: '', text: '' };
  });
  for (let mask = 0; mask < 32; mask++) {
    const some = all.filter((_, at) => mask & (1 << at));
    t.same(
      all.filter((it) => parseKeep(formatKeep(some))?.(it)),
      some,
    );
  }
  for (const keep of ['', 'crash', 'crash:', 'crash:3-1', 'crash:1:2', 'a b:1']) {
    t.throws(() => simulate({ ...run, keep }), /keep must be/);
  }
  t.end();
});
