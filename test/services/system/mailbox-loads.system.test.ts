/** The load of a mailbox includes the messages that its thread has yet to receive. */
import { test } from 'tap';
import { createMachine, sendTo } from 'xstate';
import { MAILBOX_INPUTS_MAX } from '../../../src/runtime/router/overflow.js';
import { CONGESTED_LOAD } from '../../../src/services/system/families/pacing.js';
import { memberAddress, threadNames } from '../../../src/services/system/messaging/addresses.js';
import { encodeMessage, withRoute } from '../../../src/services/system/messaging/messages.js';
import { peer } from '../../../src/services/system/messaging/peers.js';
import { sharedCounters } from '../../../src/services/system/threads/feed.js';
import { EXITED_LOAD, MailboxLoads } from '../../../src/services/system/threads/mailbox-loads.js';
import { until } from '../../until.js';
import { message, TestHost } from './test-host.js';

const FAN_OUT = 100;
const giveBack = Array(FAN_OUT).fill(sendTo(peer('stock'), { type: 'giveBack' }));
const machine = createMachine({
  initial: 'open',
  states: { open: { after: { 100: 'expired' } }, expired: { entry: giveBack } },
});

function namesOf(familyCount: number) {
  const others = Array.from({ length: familyCount - 1 }, (_, at) => [`family${at}`, 0]);
  const families = { me: 0, ...Object.fromEntries(others) };
  return { ...threadNames({ actors: { stock: {} }, families }, ''), partitionOf: () => 'me' };
}

/** A partition with 300 overdue orders. The stock, at position 0, takes no turn by itself. */
function overdue(familyCount: number) {
  const names = namesOf(familyCount);
  const loads = new MailboxLoads(sharedCounters(1 + 4 * familyCount), names);
  loads.open(0);
  const host = new TestHost({ machine, persist: true }, [], { isFamily: true, names, loads });
  const event = { type: 'open' };
  const orders = Array.from({ length: 300 }, (_, at) => {
    const route = { from: 'stock', to: memberAddress('me', `${at}`) };
    return message(event, { payload: withRoute(encodeMessage('event', event), route) });
  });
  host.receive(...orders).settle().now = 100_000;
  /** Returns the number of messages that the partition has sent by then. */
  const runFor = (ms: number): number => {
    for (let left = ms; left > 0; left--) host.turn().settle().now += 1000;
    return host.sent.length;
  };
  return { loads, runFor };
}

test('mailbox loads: timers wait for a receiver whose thread is blocked', async (t) => {
  const { loads, runFor } = overdue(1);
  const sent = runFor(100);
  t.ok(sent >= CONGESTED_LOAD && sent < 1.2 * CONGESTED_LOAD, `${sent} messages`);
  t.equal(runFor(1000) - sent, FAN_OUT, 'a small batch ends early if it sends many messages');
  loads.setLength(0, 0);
  t.equal(runFor(100), 300 * FAN_OUT);
});

test('mailbox loads: the simultaneous batches of many families fit into one mailbox', async (t) => {
  t.ok(4 * 20 * overdue(20).runFor(1) < MAILBOX_INPUTS_MAX / 2);
});

test('mailbox loads: lost messages do not congest a mailbox for good', async (t) => {
  const memory = sharedCounters(5);
  const loads = new MailboxLoads(memory, namesOf(1));
  const lose = (name: string): boolean => {
    loads.add(Array(CONGESTED_LOAD).fill(name));
    return loads.isCongested;
  };
  memory[1] = EXITED_LOAD;
  loads.open(0);
  t.same(['me partition 1', 'stock@other', 'stock'].map(lose), [false, false, true]);
  await until(() => !loads.isCongested);
  loads.close(0);
  loads.setLength(0, CONGESTED_LOAD);
  t.notOk(loads.isCongested, 'the mailbox of an actor that has ended does not count');
});
