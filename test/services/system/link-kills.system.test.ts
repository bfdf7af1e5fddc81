/**
 * Kills a process between a write and its acknowledgment, again and again. Random kills seldom hit
 * that moment. An event for a callback leaves only when its step is on disk, and ahead of the later
 * effects of that turn, so a callback can aim the kill.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { t as file } from 'tap';
import { scaledTest, seedCount } from '../../repeats.js';
import { projectWith } from '../../tools/cli/user-project.js';

file.setTimeout(0);

const MODULE = `import { defineSystem, member, peer, senderOf } from 'conclave/system';
import { createMachine, enqueueActions, fromCallback } from 'xstate';
const die = () => process.kill(process.pid, 'SIGKILL');
// A message that a later process handles again has another pid.
const aim = (enqueue, { victim }, role) => {
  if (victim?.role === role && victim.pid === process.pid) enqueue.sendTo('killer', { type: 'stored' });
};
const targetOf = (to) => (to.includes('#') ? member(...to.split('#')) : peer(to));
const relay = enqueueActions(({ context: { sent }, event, enqueue }) => {
  const { to, count, victim } = event;
  const last = sent[to] ?? 0;
  aim(enqueue, event, 'sender');
  for (let n = last + 1; n <= last + count; n++) enqueue.sendTo(targetOf(to), { type: 'note', n, victim });
  enqueue.assign({ sent: { ...sent, [to]: last + count } });
});
// For each sender, the context has the ranges of consecutive numbers that have arrived.
const note = enqueueActions(({ context: { seen }, event, enqueue }) => {
  const { n } = event;
  const ranges = seen[senderOf(event)] ?? [];
  const [first, last] = ranges.at(-1) ?? [];
  aim(enqueue, event, 'receiver');
  enqueue.assign({ seen: { ...seen, [senderOf(event)]: n === last + 1 ? ranges.with(-1, [first, n]) : [...ranges, [n, n]] } });
});
const machine = createMachine({
  context: { sent: {}, seen: {} },
  invoke: { id: 'killer', src: fromCallback(({ receive }) => receive(die)) },
  on: { relay: { actions: relay }, note: { actions: note } },
});
const spec = { machine, persist: true };
export default defineSystem({ actors: { a: spec, b: spec }, families: { box: spec } });`;

/** Prints what has arrived since the last kill. Then it dies under load, unless it has no aim. */
const PROGRAM = `import { startSystem } from 'conclave/system';
const { pairs, aim, shareThreads } = JSON.parse(process.argv[2]);
const system = await startSystem({ module: 'system.mjs', dataDir: 'data', shareThreads });
const FOREVER = { timeoutMs: Infinity };
const refOf = (name) => system.actors[name] ?? system.families.box.get(name.slice(4));
const send = ([from, to], count, victim) => refOf(from).send({ type: 'relay', to, count, victim }, FOREVER);
const links = await Promise.all(pairs.map(async ([from, to]) => {
  await send([from, to], 1);
  const sent = (await refOf(from).getSnapshot(FOREVER)).context.sent[to];
  const { context } = await refOf(to).waitFor((it) => it.context.seen[from]?.at(-1)[1] === sent, FOREVER);
  return { sent, seen: context.seen[from] };
}));
const report = JSON.stringify({ links, letters: await system.deadLetters.list(FOREVER) });
await new Promise((resolve) => process.stdout.write(report, resolve));
if (aim === undefined) await system.close();
else await Promise.all([...pairs, ...pairs].map(async (pair, caller) => {
  for (let call = 0; ; call++) {
    const isAimed = caller === aim.pair && call === aim.call;
    await send(pair, 1 + (call % 5), isAimed ? { role: aim.role, pid: process.pid } : undefined);
  }
}));`;

const PAIRS = [
  ['a', 'box#A'],
  ['box#A', 'a'],
  ['a', 'b'],
  ['box#A', 'box#B'],
];

scaledTest('links: kills before an acknowledgment lose, repeat and reorder nothing', async (t) => {
  const cwd = projectWith(t, { 'system.mjs': MODULE, 'program.mjs': PROGRAM });
  // Any 24 rounds in a row aim at each role of each pair, with and without shared threads.
  const kills = seedCount({ system: 4, extended: 24 });
  for (let round = 0; round <= kills && t.passing(); round++) {
    const role = round % 2 === 0 ? 'sender' : 'receiver';
    const pair = Math.floor(round / 2) % PAIRS.length;
    const aim = round < kills ? { role, pair, call: 2 + (round % 7) } : undefined;
    const plan = JSON.stringify({ pairs: PAIRS, aim, shareThreads: round % 3 !== 0 });
    const args = [join(cwd, 'program.mjs'), plan];
    const { signal, stdout, stderr } = spawnSync(process.execPath, args, { cwd, encoding: 'utf8' });
    t.same({ signal, stderr }, { signal: aim ? 'SIGKILL' : null, stderr: '' }, plan);
    const { links, letters } = JSON.parse(stdout);
    const expected = links.map(({ sent }: { sent: number }) => ({ sent, seen: [[1, sent]] }));
    t.same({ links, letters }, { links: expected, letters: [] }, `after ${round} kills`);
  }
});
