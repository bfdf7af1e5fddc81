import { test } from 'tap';
import { sharedEvents } from '../../../src/tools/live/shared-events.js';

const VIEW = { own: '@a', away: ['@c'], nodes: ['g1n1', 'g1n4@b', 'g1n5@c', 'c1'], port: 'port' };
const FIELDS = { at: 0, message: 1, rpc: 'none', correlation: 0, sizeBytes: 0 } as const;

function shown(from: string, to: string, own = '@a'): string {
  const event = { ...FIELDS, type: 'send', kind: 'raftAppend', actor: from, from, to } as const;
  const events = sharedEvents(event, { ...VIEW, own });
  return events.map((it) => 'kind' in it && `${it.type} ${it.from} ${it.to}`).join(', ');
}

test('live page: a message between servers is reported once, by the receiver', async (t) => {
  t.equal(shown('g1n1', 'g1n4@b'), '');
  t.equal(shown('g1n1@a', 'g1n4@b', '@b'), 'send g1n1 g1n4@b', 'by the names of the layout');
  t.equal(shown('g1n1', 'g1n5@c'), 'send g1n1 g1n5@c, drop g1n1 g1n5@c', 'or where it is lost');
  t.equal(shown('port', 'g1n1'), 'send port@a g1n1');
  t.equal(shown('shard-admin', 'c1') + shown('port@b', 'port'), '', 'but no housekeeping');
});
