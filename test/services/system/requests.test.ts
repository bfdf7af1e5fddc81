/** The fields `requests` and `within` of `defineSystem`. */
import t from 'tap';
import { createMachine } from 'xstate';
import { defineSystem, type SystemRequests } from '../../../src/services/system/index.js';
import { requestsOf } from '../../../src/services/system/requests.js';

const machine = createMachine({});
const parts = { actors: { stock: { machine } }, families: { order: { machine } } };

t.test('requests are listed for each actor, key and event', async (t) => {
  const requests: SystemRequests = {
    stock: ['count', { type: 'restock', send: 'mail', times: 3 }],
    order: { keys: ['A', '#'], events: [{ send: 'pay', times: 1, as: 'send', create: false }] },
  };
  const restock = { type: 'restock', send: 'mail', times: 3 };
  const count = {
    name: 'stock',
    address: 'stock',
    times: Infinity,
    as: undefined,
    mayCreate: true,
  };
  const pay = { name: 'order', event: { type: 'pay' }, times: 1, as: 'send', mayCreate: false };
  t.same(requestsOf(defineSystem({ ...parts, requests })), [
    { ...count, event: { type: 'count' } },
    { ...count, event: restock },
    { ...pay, key: 'A', address: 'order#A' },
    { ...pay, key: '#', address: 'order#%23' },
  ]);
  t.same(requestsOf(defineSystem(parts)), []);
});

t.test('malformed requests are refused, with the remedy', async (t) => {
  const mistakes: [unknown, RegExp][] = [
    [['pay'], /requests must be an object, not an array/],
    [{ stok: [] }, /names 'stok', which is no actor or family; the system has stock, order/],
    [{ toString: [] }, /names 'toString'/],
    [{ stock: 'count' }, /'stock' is an actor, so requests.stock must be a list/],
    [{ order: ['pay'] }, /'order' is a family, so requests.order must have two lists/],
    [{ order: { keys: ['A'], event: [] } }, /no option 'event'; did you mean 'events'/],
    [{ order: { keys: [], events: ['pay'] } }, /has no keys/],
    [{ order: { keys: [1], events: ['pay'] } }, /must be a string/],
    [{ order: { keys: ['A', 'A'], events: ['pay'] } }, /lists the key 'A' twice/],
    [{ stock: [null] }, /not a request/],
    [{ stock: [{ event: 'count', times: 1 }] }, /not a request/],
    [{ stock: [{ send: 'count', time: 1 }] }, /did you mean 'times'/],
    [{ stock: [{ send: 'count', times: 0.5 }] }, /whole number of 1 or more/],
    [{ stock: ['conclave.restored'] }, /only a restart causes/],
    [{ stock: [{ type: 'count', done: () => {} }] }, /cannot send the event 'count'/],
  ];
  for (const [requests, message] of mistakes) {
    const define = () => defineSystem({ ...parts, requests: requests as SystemRequests });
    t.throws(define, { code: 'USAGE', message });
  }
});

t.test("'within' must be a function", async (t) => {
  t.throws(() => defineSystem({ ...parts, within: 6 as never }), /within must be a function/);
});
