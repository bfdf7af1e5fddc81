import { test } from 'tap';
import { Simulation } from '../../../src/tools/sim/index.js';

test('labs: in the simulator 81% of unreliable calls are answered, and losses are reported', (t) => {
  const sim = new Simulation({ seed: 3 });
  const calls = 20_000;
  let answered = 0;
  let unanswered = 0;
  let handled = 0;
  const payload = new Uint8Array(10);
  const server = sim.endpoint('server', (input) => {
    if (input.type !== 'message') return;
    handled++;
    const { from: to, correlation } = input.envelope;
    server.send({ to, kind: 'custom', rpc: 'reply', correlation, payload });
  });
  const client = sim.endpoint('client', (input) => {
    if (input.type === 'message') answered++;
    else unanswered++;
  });
  sim.network.preset('labs-unreliable');
  for (let correlation = 1; correlation <= calls; correlation++) {
    client.send({ to: 'server', kind: 'custom', rpc: 'request', correlation, payload });
  }
  sim.runFor(60_000);
  t.equal(answered + unanswered, calls, 'every call ends without a timeout');
  // Six standard deviations of a binomial.
  t.ok(Math.abs(handled - 0.9 * calls) < 255, `${handled} handled`);
  t.ok(Math.abs(answered - 0.81 * calls) < 333, `${answered} answered`);
  t.match(sim.network.totals(), { sentRequests: calls, deliveredReplies: answered });
  t.equal(sim.network.totalsInto('server').deliveredRequests, handled);
  t.end();
});
