/** Explores every transition of the commit protocol. `UPDATE=1` redraws its picture in the docs. */
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'tap';
import { NO_HEADER } from '../../../../machines/durable/header.js';
import {
  type CommitEvent,
  IDLE,
  stepCommit,
} from '../../../../src/services/durable/instance/commit-stages.js';
import { recordOf } from '../../../../src/services/durable/record/header.js';
import { drawMachine } from '../../../../src/tools/charts/index.js';
import { ROOT } from '../../../docs/documents.js';
import { type Untyped, untyped } from '../fixtures.js';

const PICTURE = `${ROOT}docs/inside/commit-stages.svg`;
const RARE = ['failed', 'done', 'store full', 'own lock found'];
const OWN_LOCK = recordOf(
  { ...NO_HEADER, hold: { type: 'locked', token: 'own', forMicros: 1, steps: 1 } },
  '',
);
const FIELDS = {
  proposal: {},
  token: 'own',
  receipt: { reply: {} },
  found: { view: { record: '' } },
};

/** For each type of event, the label of each variant and the fields that select it. */
const VARIANTS: Record<CommitEvent['type'], Record<string, object>> = {
  workArrived: { 'work arrives': {} },
  callsStarted: { 'calls wait': {} },
  watchNeeded: { 'watch changes': {} },
  jobsReleased: { 'surplus jobs': {} },
  queueEmpty: { 'queue empty': {} },
  hostClosed: { 'host closed': {} },
  done: { done: {} },
  lockFound: { 'lock found': {} },
  timerDue: { 'timer due': {} },
  readNeeded: { 'read needed': {} },
  lookupNeeded: { 'lookup needed': {} },
  lookedUp: { 'looked up': {} },
  outdated: { 'host outdated': {} },
  unchanged: { unchanged: {} },
  stepped: { stepped: {} },
  actionsFound: { 'actions found': {} },
  viewRead: { 'view read': {} },
  committed: { committed: {}, 'notices missing': { mayLackEvents: true } },
  conflict: { conflict: {}, 'own lock found': { found: { view: { record: OWN_LOCK } } } },
  refused: { 'store full': {} },
  failed: { failed: {} },
  noticesFetched: { fetched: {} },
};

function explore() {
  const stages = new Map([[IDLE.name, IDLE]]);
  const arrows = new Map<string, { from: string; to: string; label: string; effects: string[] }>();
  const events = Object.entries(VARIANTS).flatMap(([type, variants]) => {
    return Object.entries(variants).map(([label, it]) => ({ ...FIELDS, ...it, type, label }));
  });
  for (const [from, stage] of stages) {
    for (const event of events) {
      try {
        const [next, performed] = stepCommit(stage, event as Untyped);
        const id = `${from} ${event.type} ${next.name}`;
        const effects = performed.map(({ type }) => type);
        stages.set(next.name, next);
        if (!arrows.has(id)) arrows.set(id, { from, to: next.name, label: event.label, effects });
      } catch (error) {
        if (!String(error).includes('cannot occur')) throw error;
      }
    }
  }
  return { names: [...stages.keys()], arrows: [...arrows.values()] };
}

const { names, arrows } = explore();

function causesOf(effect: string): string[] {
  return arrows.filter((it) => it.effects.includes(effect)).map((it) => `${it.from}: ${it.label}`);
}

test('plain actions run only after their lock is stored, and no conflict repeats them', async (t) => {
  t.same(causesOf('runActions'), ['locking: committed', 'locking: own lock found']);
  t.notMatch(causesOf('step').join(), /runningActions|unlocking/);
});

test('jobs and subscribers see a state only after its commit', async (t) => {
  t.same(causesOf('publish').sort(), [
    'committing: committed',
    'fetchingNotices: fetched',
    'unlocking: committed',
  ]);
});

test('an event in the wrong stage fails an assertion', async (t) => {
  t.throws(() => stepCommit(IDLE, { type: 'viewRead' }), /'viewRead' cannot occur in .* 'idle'/);
});

test('the documentation shows each stage in its picture or its table', async (t) => {
  const tableRows = readFileSync(`${ROOT}docs/inside/durable.md`, 'utf8');
  const main = names.filter((name) => !tableRows.includes(`| \`${name}\``));
  const states = main.map((name) => {
    const drawn = arrows.filter(
      ({ from, to, label }) =>
        from === name && main.some((it) => it === to) && !RARE.includes(label),
    );
    const on = drawn.map(({ label, to }) => [label, { target: to, description: label }]);
    return [name, { on: Object.fromEntries(on) }];
  });
  const config = { id: 'commit', initial: 'idle', states: Object.fromEntries(states) };
  const picture = await drawMachine(untyped.createMachine(config));
  if (process.env['UPDATE']) writeFileSync(PICTURE, picture);
  t.ok(picture === readFileSync(PICTURE, 'utf8'), 'run this file with UPDATE=1 to redraw it');
});
