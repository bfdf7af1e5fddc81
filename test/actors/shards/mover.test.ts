import { test } from 'tap';
import { DEFAULT_MOVER, Mover } from '../../../actors/mover/mover.js';
import type { Outgoing, TimersPort } from '../../../actors/ports.js';
import type { StateMachine } from '../../../actors/rsm/state-machine.js';
import { GroupMachine } from '../../../actors/shards/group-machine.js';

const nothing: StateMachine = {
  apply: () => new Uint8Array(),
  read: () => new Uint8Array(),
  snapshot: () => new Uint8Array(),
  restore: () => {},
};
const timers: TimersPort = { set: () => {}, cancel: () => {} };

test('mover: a query to removed controllers is resent to the current ones', async (t) => {
  const options = { gid: 1, shards: 1, sessionTtlMicros: 1, create: () => nothing };
  const mover = new Mover(new GroupMachine(options), { ...DEFAULT_MOVER, controllers: ['c1'] });
  const sent: Outgoing[] = [];
  mover.begin({ send: (message) => sent.push(message) }, () => {});
  mover.elected();
  mover.drive(1, timers);
  t.equal(sent[0]?.to, 'c1');
  mover.readdress(['c2', 'c3']);
  const correlation = sent[0]?.correlation ?? 0;
  mover.take({ type: 'noReply', to: 'c1', kind: 'rsmRead', correlation }, 2);
  mover.drive(3, timers);
  t.equal(sent[1]?.to, 'c2', 'without another question');
});
