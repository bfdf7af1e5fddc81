import { test } from 'tap';
import { type AnyStateMachine, createMachine } from 'xstate';
import { interpret } from 'xstate-4';
import { toMachine } from 'xstate-4/lib/scxml.js';
import { CHARTS } from '../../../machines/charts.js';
import {
  type ChartModel,
  chartModel,
  scxmlIds,
  statesOf,
  toDot,
  toMermaid,
  toScxml,
} from '../../../src/tools/charts/index.js';

const chartOf = (machine: AnyStateMachine): ChartModel =>
  chartModel({ name: machine.id, machine, ignored: {} });

/** Discards the log output of actions. */
const QUIET = { logger: () => {} };

/** Words of the formats, keys that differ in a sign only, and what people call their states. */
const KEYS = [
  ...['end', 'note', 'state', 'root', 'default', 'click', 'class', 'as', 'start', 'Start'],
  ...['in-progress', 'in_progress', 'in progress', 'in_progress_2', 'a&b', 'a"b', 'a<b>', '1st'],
  ...['Готово', 'Ошибка', '完了', '- item', '[[fork]]', 'odd', '-', '_'],
];

/** Each leads to the next, and holds a state `start` in which it begins. */
const awkward = chartOf(
  createMachine({
    id: 'odd',
    initial: 'end',
    states: Object.fromEntries(
      KEYS.map((key, at) => [
        key,
        {
          initial: 'start',
          states: { start: {} },
          on: { 'GO ON': { target: KEYS[(at + 1) % KEYS.length] as string, guard: 'is-due' } },
        },
      ]),
    ),
  }),
);

/** Arrows between states and what is in them, in both directions. */
const nested = chartOf(
  createMachine({
    id: 'nested',
    initial: 'work',
    on: { RESET: '.idle', AGAIN: { target: '#nested', reenter: true } },
    states: {
      idle: { on: { SAME: { target: 'idle', reenter: true } } },
      work: {
        type: 'parallel',
        on: { SKIP: '.left.two', BACK: { target: 'work', reenter: true } },
        states: {
          left: { initial: 'one', states: { one: { on: { UP: '#nested.work' } }, two: {} } },
          right: { initial: 'one', states: { one: { on: { OUT: '#nested.idle' } } } },
        },
      },
    },
  }),
);

const MODELS = [...CHARTS.map((chart) => chartModel(chart)), awkward, nested];

test('charts: Mermaid identifiers are unique and avoid its keywords', (t) => {
  for (const { name, root } of MODELS) {
    const text = toMermaid({ name, root });
    const ids = [...text.matchAll(/^ *state ".*" as (.*)$/gm)].map(([, id]) => id as string);
    t.equal(new Set(ids).size, ids.length, `${name}: no two states are one`);
    t.ok(ids.length >= statesOf(root).length - 1, `${name}: all states are there`);
    // Its words are whole words, and the names that it makes up end in `_start` and `_end`.
    t.same(
      ids.filter((id) => !/^[\p{L}\p{N}_]+_(any)?$/u.test(id)),
      [],
    );
    for (const [, from, to] of text.matchAll(/^ *(\S+) --> (\S+)/gm)) {
      for (const end of [from, to])
        t.ok(end === '[*]' || ids.includes(end as string), `the end ${end}`);
    }
  }
  t.end();
});

test('charts: Mermaid output has no arrow between a state and its descendants', (t) => {
  const text = toMermaid(nested);
  t.match(text, '  root_any --> idle_ : RESET\n');
  t.match(text, '  work_any --> work_left_two_ : SKIP\n');
  t.match(text, '  work_ --> work_ : BACK\n');
  t.end();
});

test('charts: Mermaid and Markdown syntax in labels is escaped', (t) => {
  const description = '1. Waits; see www.example.com, *or* `x`\n%% a_b _c_ direction LR [x](y)';
  const model = chartOf(
    createMachine({ id: 'a: b', initial: 'x', states: { x: { description } } }),
  );
  const text = toMermaid(model);
  t.match(text, 'title: "a: b"\n');
  const [, said = ''] = /^ *x_ : (.*)$/m.exec(text) ?? [];
  const read = said.replaceAll(/#(\d+);/g, (_, code) => String.fromCodePoint(Number(code)));
  t.equal(read, description.replace('\n', ' '));
  t.notMatch(said.replaceAll(/#\d+;/g, ''), /[;*`%:]|www\.|^\d+\.|\b_|direction LR|\]\(/);
  t.end();
});

test("charts: Graphviz's arrows are cut off at clusters that hold one end only", (t) => {
  for (const model of MODELS) {
    const text = toDot(model);
    const clustersOf = placesIn(text);
    let arrows = 0;
    for (const [, tail = '', head = '', more = ''] of text.matchAll(
      /^ *(".*") -> (".*") \[(.*)\]/gm,
    )) {
      arrows++;
      const [from, to] = [clustersOf.get(tail), clustersOf.get(head)];
      if (from === undefined || to === undefined) {
        t.fail(`${model.name}: ${tail} -> ${head}: no such node`);
        continue;
      }
      const [, ltail] = /ltail=("(?:[^"\\]|\\.)*")/.exec(more) ?? [];
      const [, lhead] = /lhead=("(?:[^"\\]|\\.)*")/.exec(more) ?? [];
      if (ltail !== undefined) t.ok(from.includes(ltail) && !to.includes(ltail), `from ${ltail}`);
      if (lhead !== undefined) t.ok(to.includes(lhead) && !from.includes(lhead), `to ${lhead}`);
    }
    const leading = statesOf(model.root).flatMap(({ transitions }) =>
      transitions.filter(({ target }) => target !== undefined),
    );
    t.ok(arrows >= leading.length, `${model.name}: every transition has its arrow`);
  }
  t.match(toDot(nested), /"work#any" -> "work.left.two" \[label="SKIP"\]/);
  t.match(toDot(nested), /"work.left.one" -> "work#initial" \[label="UP"\]/);
  t.end();
});

test('charts: an SCXML interpreter starts each chart and reaches a stable state', (t) => {
  for (const model of MODELS) {
    const ids = scxmlIds(model);
    t.equal(new Set(ids).size, ids.length);
    t.same(
      ids.filter((id) => !/^[\p{L}_][\p{L}\p{N}._-]*$/u.test(id)),
      [],
    );
    const machine = toMachine(toScxml(model), { delimiter: '$' });
    t.same([...machine.stateIds].slice(1).sort(), ids.sort(), model.name);
    const service = interpret(machine, QUIET).start();
    t.notSame(service.getSnapshot().value, {}, model.name);
    service.stop();
  }
  const task = MODELS.find(({ name }) => name === 'task') as ChartModel;
  const service = interpret(toMachine(toScxml(task), { delimiter: '$' }), QUIET).start();
  t.equal(service.getSnapshot().value, 'idle');
  t.equal(service.send('attemptAssigned').value, 'running');
  t.end();
});

test('charts: unguarded cycles of eventless transitions get a guard in SCXML', (t) => {
  const round = createMachine({
    id: 'round',
    initial: 'first',
    states: {
      first: { always: { target: 'count' } },
      count: { always: [{ guard: 'isDone', target: 'done' }, { target: 'again' }] },
      again: { initial: 'inner', states: { inner: { always: '#round.count' } } },
      done: { always: { actions: 'tell' } },
    },
  });
  const text = toScxml(chartOf(round));
  t.match(text, '<transition target="count"/>', 'the way in is free');
  t.match(text, '<transition cond="false" target="again"/>');
  t.match(text, '<transition cond="false" target="count"/>');
  t.match(text, '<transition cond="false">\n      <log label="tell"/>');
  const service = interpret(toMachine(text, { delimiter: '$' }), QUIET).start();
  t.equal(service.getSnapshot().value, 'count');
  t.end();
});

/** Node → the clusters around it. */
function placesIn(dot: string): ReadonlyMap<string, readonly string[]> {
  const places = new Map<string, readonly string[]>();
  const around: string[] = [];
  for (const line of dot.split('\n').slice(1)) {
    const [, cluster] = /^ *subgraph (".*") \{$/.exec(line) ?? [];
    const [, node] = /^ *("(?:[^"\\]|\\.)*") \[/.exec(line) ?? [];
    if (cluster !== undefined) around.push(cluster);
    else if (/^ *\}$/.test(line)) around.pop();
    else if (node !== undefined) places.set(node, [...around]);
  }
  return places;
}
