/** A beginner's accident gets a message with the server, the event and the line. */
import { test } from 'tap';
import { explain, transcript, violationOf } from '../../../../src/tools/labs/failures.js';
import { load, testOf } from './rafts.js';

/** s0 sends a Ping to s1, which runs `code` on line 8. The types before it compile to nothing. */
const pinged = (code: string, methods = '') => `import * as x from 'xstate';
interface Unused {
  term: number;
}
export default (host: any) => {
  if (host.me === 's0') host.setTimeout(() => host.send('s1', { type: 'Ping' }), 7);
  function receive(from: string, message: any) {
    ${code}
  }
  return { receive, getState: () => ({ term: 0, isLeader: false }), ${methods} };
};`;

async function failureOf(files: Record<string, string>, name = 'A/InitialElection') {
  const raft = await load(files);
  const labTest = testOf(raft, name);
  const { violation } = explain(raft, labTest, { seed: 1 }) ?? {};
  const replays = violationOf(labTest, { seed: 1 })?.step === violation?.step;
  return replays ? violation?.detail : 'the failure does not replay';
}

const actor = (config: string) => `const a = x.createActor(x.createMachine(${config}));`;

const ACCIDENTS: Readonly<Record<string, string>> = {
  'message.entries.length;': 'threw TypeError: Cannot read',
  'while (true);': 'is in an endless loop',
  'if (from) a: for (;;) { for (const it of [1, 2]) continue a; }': 'is in an endless loop',
  'for (;;) try { do {} while (true); } catch {}': 'is in an endless loop',
  'receive(from, message);': 'threw RangeError: Maximum call stack',
  'for (;;) host.send(from, message);': 'floods the network',
  'for (;;) host.persist([]);': 'is in an endless loop, which was stopped after 3,000',
  'for (;;) host.apply({ index: 1, command: 1 });':
    'is in an endless loop, which was stopped after 30,000',
  'host.persist({}, 7);': 'persisted 7 as its snapshot',
  'host.setTimeout(5, 5);': 'set a timer with (5, 5)',
  'for (;;) host.setTimeout(() => {}, 5);': 'has 2000 pending timers',
  'host.send(from, message); message.term = 2;': 'changed its Ping after sending it',
  "const log = [1]; host.send(from, { type: 'A', log }); log.pop();": 'changed its A after',
  'setTimeout(() => {}, 5);': 'used setTimeout, which is a real timer',
  'globalThis.setInterval(() => {}, 5);': 'used setInterval',
  'try { Date.now(); } catch {}': 'used Date.now, which reads the real clock',
  'new Date();': 'used Date,',
  'Temporal.Now.instant();': 'used Temporal.Now.instant',
  'performance.now();': 'used performance.now',
  'Promise.resolve().then(() => {});': 'used Promise.resolve',
  'host.send(1, message);': 'called host.send(1, {type: Ping})',
  'host.send(from, { entries: [{ term: NaN }] });': 'sent NaN as message.entries[0].term',
  'host.persist({ votes: new Set() });': 'persisted a Set as state.votes',
  'host.apply({ index: 0, command: 1 });': 'called host.apply({index: 0, command: 1})',
  [`${actor('{ entry: () => message.a.b }')} a.subscribe(() => {}); a.start();`]: 'threw TypeError',
  [`${actor('{}')} a.subscribe(() => message.a.b); a.start();`]: 'threw TypeError',
};

test('an accident names the server, the event and the line, and replays', async (t) => {
  for (const [code, problem] of Object.entries(ACCIDENTS)) {
    const start = `s1, while handling Ping from s0 at raft.ts:8, ${problem}`;
    const detail = await failureOf({ 'raft.ts': pinged(code) });
    t.equal(detail?.replace(/:7, called from raft.ts/, '').slice(0, start.length), start, code);
  }
});

test('loops of transitions and of messages are stopped', async (t) => {
  const chart = actor("{ initial: 'a', states: { a: { always: 'b' }, b: { always: 'a' } } }");
  t.match(
    await failureOf({ 'raft.ts': pinged(`${chart} a.start();`) }),
    /endless loop of transitions, most recently 'always' in the state a/,
  );
  const echo = 'for (const peer of host.peers) host.send(peer, message);';
  t.match(
    await failureOf({ 'raft.ts': pinged(echo) }),
    /floods the network: .* most recently Ping/,
  );
});

test('a wrong export or result says what the interface expects', async (t) => {
  t.match(await failureOf({ 'raft.ts': 'export const a = 1;' }), /found no Raft in the file/);
  t.match(await failureOf({ 'raft.cjs': 'module.exports = class {};' }), /no method getState/);
  t.match(
    await failureOf({ 'raft.ts': pinged('', 'getState: () => [0, false]') }),
    /returned \[0, false\] from getState/,
  );
  for (const [method, problem] of [
    ['view: () => ({})', /returned no log from view/],
    ['view: () => ({ log: [], commitIndex: -1 })', /Both must be whole numbers/],
    ['start: () => ({ index: 0, term: 1, isLeader: true })', /from start.* the first index is 1/],
  ] as const)
    t.match(await failureOf({ 'raft.ts': pinged('', method) }, 'B/BasicAgree'), problem);
  const view = 'view: () => ({ log: [{ term: 0 }], commitIndex: 0 })';
  t.match(await failureOf({ 'raft.ts': pinged('', view) }), /return log\.slice\(1\)/);
  t.match(
    await failureOf({ 'raft.ts': pinged('') }, 'B/BasicAgree'),
    /in start\(100\), has no method start/,
  );
});

test('an error in an imported file has its line, and a missing import is never replaced', async (t) => {
  const main = `import { last } from './log.js';${pinged('last([]);')}`.replaceAll('\n', '\r\n');
  const log = '\ufeff\nexport const last = (log: any[]) => log[0].term;';
  t.match(
    await failureOf({ 'my raft.ts': main, 'log.ts': log }),
    / at log.ts:2, called from my raft.ts:8, threw/,
  );
  t.match(await failureOf({ 'raft.ts': main }), / at raft.ts:1, cannot import '.\/log.js'/);
});

test('code that cannot run in the simulator is refused before the tests', async (t) => {
  await t.rejects(load({ 'raft.ts': pinged('const a = ;') }), /raft.ts:8: Unexpected token/);
  await t.rejects(load({ 'raft.ts': pinged('(async () => {})();') }), /raft.ts:8 uses async/);
  await t.rejects(load({ 'raft.ts': "import 'node:fs';" }), /imports node:fs; .* in a browser/);
  const misspelled = `import { frist } from './log';${pinged('frist([]);')}`;
  const files = { 'raft.ts': misspelled, 'log.ts': 'export const first = () => {};' };
  await t.rejects(load(files), /does not provide an export named 'frist'/);
});

/** Returns all steps of a run as one line. */
async function stepsOf(code: string): Promise<string> {
  const raft = await load({ 'raft.ts': pinged(`if (host.me === 's1') { ${code} }`) });
  const lines = transcript(raft, testOf(raft, 'A/InitialElection'), { seed: 1 });
  return lines.join(' ').replace(/[ |]+/g, ' ');
}

test('a class with toJSON keeps its data, and a server name is not a message type', async (t) => {
  const steps = await stepsOf(`
    const log = new (class { #terms = [1, 2]; toJSON() { return this.#terms; } })();
    host.send(from, { type: 0, leader: host.me, log });
    host.send(from, { leader: host.me, op: 'Pong' });`);
  t.match(steps, 'gets message(type 0, leader s1, log [1, 2])');
  t.match(steps, 'gets Pong(leader s1)');
});

test('a timer is never early according to now()', async (t) => {
  const steps = await stepsOf(`
    for (let n = 0; n < 20; n++) host.setTimeout(() => {
      const start = host.now();
      host.setTimeout(() => console.log(host.now() - start), 300);
    }, 401 + n / 7);`);
  t.same([...new Set(steps.match(/prints \S+/g))], ['prints "300"']);
});

test("a lost message does not get the name of one of Conclave's messages", async (t) => {
  const echo = "if (host.me === 's1') for (let n = 0; n < 50; n++) host.send(from, message);";
  const raft = await load({ 'raft.ts': pinged(echo, 'start: () => ({ isLeader: false })') });
  const steps = transcript(raft, testOf(raft, 'C/UnreliableAgree'), { seed: 1 }).join('\n');
  t.match(steps, /a (request|reply) from s\d to s\d is lost/);
  t.notMatch(steps, /custom|appendResult/);
});

test('--steps prints all output of a long step', async (t) => {
  const steps = await stepsOf('for (let n = 0; n < 100; n++) console.log(n);');
  t.equal(steps.match(/prints/g)?.length, 100);
});

test('servers and runs share no variables, and logs have their server and time', async (t) => {
  const count = 'globalThis.count = (globalThis.count ?? 0) + 1;';
  const raft = await load({
    'raft.ts': count + pinged("console.log('%d:', globalThis.count, Math.random());"),
  });
  const run = () => transcript(raft, testOf(raft, 'A/InitialElection'), { seed: 1 }).at(-1);
  t.match(run(), /^ 8 .* s1 gets Ping\(\): prints "1: 0\.\d+"$/);
  t.equal(run(), run());
});
