/** Checks that a reader can tell from each arrow of a chart why the state changes. */
import { test } from 'tap';
import type { AnyStateNode, AnyTransitionDefinition } from 'xstate';
import { CHARTS } from '../../machines/charts.js';

/** The charts in which a condition, and no single event, is the cause of some transitions. */
const EVENTLESS: Readonly<Record<string, RegExp>> = {
  // Barriers over the charts of all tasks.
  job: /^(hasFailed|is(Map|Reduce|Commit)Phase)$/,
  // Quorums and commit points, which a message, a disk write or a membership change can complete.
  raft: /./,
};

const DESCRIBED = [
  'rsm-client',
  'job',
  'task',
  'mr-worker',
  'shard',
  'mover',
  'move',
  'instance',
  'system-server',
];

function arrowsOf(node: AnyStateNode): AnyTransitionDefinition[] {
  const own = [...(node.always ?? []), ...[...node.transitions.values()].flat()];
  const below = Object.values(node.states).flatMap(arrowsOf);
  return [...own.filter(({ target }) => target !== undefined), ...below];
}

function nameOf({ source, eventType, guard }: AnyTransitionDefinition): string {
  return `${source.id} ${eventType || 'always'} [${String(guard)}]`;
}

test('charts: an event causes each state change, except for the listed conditions', async (t) => {
  for (const { name, machine } of CHARTS) {
    const unexplained = arrowsOf(machine.root).filter(({ eventType, guard }) => {
      return eventType === '' && EVENTLESS[name]?.test(String(guard)) !== true;
    });
    t.same(unexplained.map(nameOf), [], name);
  }
});

test('charts: each arrow of the listed charts has a phrase of two to four words', async (t) => {
  const charts = CHARTS.filter(({ name }) => DESCRIBED.includes(name));
  t.equal(charts.length, DESCRIBED.length);
  for (const { name, machine } of charts) {
    const unclear = arrowsOf(machine.root).filter(({ description = '' }) => {
      return !/^[a-z]+( [a-z]+){1,3}$/.test(description);
    });
    t.same(unclear.map(nameOf), [], name);
  }
});
