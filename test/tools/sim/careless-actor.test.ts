import { type Test, test } from 'tap';
import { type ActorRecording, replay } from '../../../src/runtime/trace/actor-recording.js';
import { MemoryRecorder } from '../../../src/runtime/trace/record.js';
import type { SpawnOptions } from '../../../src/tools/sim/sim-actor.js';
import { Simulation } from '../../../src/tools/sim/simulation.js';
import { actor as binding } from '../../fixtures/careless-actor.js';

function start(t: Test, options: SpawnOptions = {}) {
  const warnings: string[] = [];
  t.capture(process, 'emitWarning', (text: string) => void warnings.push(text));
  const recorder = new MemoryRecorder();
  const sim = new Simulation({ seed: 1, recorder });
  const actor = sim.spawn('a', binding, options);
  const received: number[] = [];
  const me = sim.endpoint('me', (input) => {
    if (input.type === 'message') received.push(...input.envelope.payload);
  });
  const run = (...handlers: string[]): void => {
    for (const it of handlers) me.send({ to: 'a', kind: 'custom', payload: Buffer.from(it) });
    sim.runFor(100_000);
  };
  return { sim, actor, recorder, received, warnings, run };
}

test('simulator: messages, records, log lines and recordings keep their own bytes', async (t) => {
  const { actor, recorder, received, run } = start(t, { isRecorded: true });
  run('reuses', 'reuses');
  t.same(received.sort(), [1, 1, 1, 2, 2, 2]);
  t.same(
    actor.disk.records().flatMap((it) => [...it]),
    [1, 2],
  );
  const logged = recorder.events().flatMap((it) => (it.type === 'log' ? [it.fields] : []));
  t.same(logged, [{ payload: Buffer.of(1) }, { payload: Buffer.of(2) }]);
  t.equal(replay(actor.recording() as ActorRecording, binding.definition).type, 'same');
});

test('simulator: a late send warns once, and names the handler', async (t) => {
  const { actor, warnings, run } = start(t, { isRecorded: true });
  run('cleansUp');
  actor.stop();
  actor.start();
  run('harmless', 'sends', 'sends');
  await null;
  t.match(warnings, [/^actor 'a': the handler 'sends' called router.send/]);
});

test('simulator: an overflow warns once, unless the scenario has set the capacity', async (t) => {
  const { actor, warnings, run } = start(t, { mailboxCapacity: 1 });
  actor.pause();
  run('ignore', 'ignore');
  t.same(warnings, []);
  actor.setLimits({ mailboxCapacity: 65_536 });
  const head = { from: 'me', to: 'a', kind: 'custom', rpc: 'none' } as const;
  const envelope = { ...head, correlation: 0, incarnation: 1, payload: new Uint8Array() };
  for (let i = 0; i < 65_540; i++) actor.deliver(envelope);
  t.match(warnings, [/from 'me' to 'a': the mailbox is full/]);
});

test('simulator: a crash is a violation, and the actor keeps its stack', async (t) => {
  const { sim, actor, run } = start(t);
  run('throws');
  t.has(sim.violations, [{ detail: "'a': a mistake" }]);
  t.match(actor.lastError?.stack, /fixtures.careless-actor.[jt]s:\d+/);
});
