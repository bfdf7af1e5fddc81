/** A deploy makes a reliable link lossy while its sender still stores packets. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines have no types.
import { test } from 'tap';
import { FATAL_WORK_CELLS } from '../../../src/services/system/fatal-work.js';
import { peer } from '../../../src/services/system/index.js';
import {
  localDriversOf,
  OWN_CELLS,
  SYSTEM_CELLS,
} from '../../../src/services/system/links/link-host.js';
import { threadNames } from '../../../src/services/system/messaging/addresses.js';
import { x } from './test-family.js';
import { message, TestHost } from './test-host.js';

const machine = x.createMachine({
  context: { seen: [] },
  on: {
    relay: {
      actions: x.enqueueActions(({ event, enqueue }: any) => {
        for (const n of event.numbers) enqueue.sendTo(peer('other'), { type: 'note', n });
      }),
    },
    note: { actions: x.assign({ seen: ({ context, event }: any) => [...context.seen, event.n] }) },
  },
});
const spec = { machine, persist: true };

/** Each end of the link is `me` on its own host, and knows the other end as `other`. */
function startEnd(records: readonly Uint8Array[], more: object): TestHost {
  const system = { actors: { me: spec, other: spec }, ...more };
  const names = threadNames(system, '');
  const memory = {
    system: new Int32Array(SYSTEM_CELLS.length),
    own: new Float64Array(OWN_CELLS.length),
    outgoingTo: new Int32Array(2),
  };
  const links = { drivers: localDriversOf(system, names), memory, probes: false, warn() {} };
  const workMarks = new Float64Array(FATAL_WORK_CELLS);
  return new TestHost(spec, records, { names, links, workMarks }).settle();
}

function transfer(from: TestHost, to: TestHost, count = Infinity): void {
  for (const payload of from.payloads.splice(0, count)) {
    to.receive(message({ type: '' }, { payload })).settle();
  }
}

test('links: a receiver that has become lossy gets each stored message once', async (t) => {
  const packets = [[1], [2, 3], [4], [5, 6, 7]];
  for (let handled = 0; handled <= packets.length; handled++) {
    const oldSender = startEnd([], {});
    const oldReceiver = startEnd([], {});
    for (const numbers of packets) oldSender.turn({ type: 'relay', numbers }).settle();
    // The acknowledgments of these packets never arrive.
    transfer(oldSender, oldReceiver, handled);
    t.same(oldReceiver.snapshot.context.seen, packets.slice(0, handled).flat());

    const sender = startEnd(oldSender.records, { lossy: ['other'] });
    const receiver = startEnd(oldReceiver.records, { lossy: ['me'] });
    while (sender.payloads.length > 0) {
      transfer(sender, receiver);
      transfer(receiver, sender);
    }
    t.same(receiver.snapshot.context.seen, packets.flat(), `after ${handled} handled packets`);
  }
});
