// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** The verdict of `conclave sim` agrees with the module's behavior under `startSystem`. */
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import { DEFAULT_FAULTS } from '../../../src/services/system/define.js';
import { senderOf } from '../../../src/services/system/index.js';
import { firstOrRest, repeatTest, scaledTest, test } from '../../repeats.js';
import { conclaveHere } from '../cli/in-process.js';
import { projectWith } from '../cli/user-project.js';
import { explored } from './exhaustive/explored.js';
import { actorOf, search, x } from './runs.js';

file.setTimeout(300_000);

const IMPORTS = `import fs, { writeFileSync } from 'node:fs';
import { execFileSync } from 'node:child_process';
import http2 from 'node:http2';
import { connect } from 'node:net';
import { Worker } from 'node:worker_threads';
import { defineSystem, member, senderOf } from 'conclave/system';
import { assign, createMachine, enqueueActions, sendTo, setup } from 'xstate';
const out = new URL('out/mail.txt', import.meta.url);
`;
const FEW = ['--seeds', '1..20', '--jobs', '1'];

/** `written` lists the files that the search has created. */
async function sim(t: Test, source: string, ...words: string[]) {
  const folder = projectWith(t, { 'a.mjs': IMPORTS + source, 'out/.keep': '' });
  const module = join(folder, 'a.mjs');
  const args = words.map((it) => (it === 'SAME' ? module : it));
  const ended = await conclaveHere(['sim', module, ...args]);
  return {
    ...ended,
    all: ended.stdout + ended.stderr,
    written: readdirSync(join(folder, 'out')).slice(1),
  };
}

/** Returns the failure of the exhaustive search and that of the seeds, without the command. */
function failuresOf(config: object): (string | undefined)[] {
  const system = { lossy: false, faults: DEFAULT_FAULTS, ...config };
  return [explored(system, { budget: 1 }).failure, search(system, { seeds: 20 }).failures[0]];
}

const machineWith = (body: string) => `const order = setup({ actions: { mail: () => { ${body} } } })
  .createMachine({ id: 'order', initial: 'open', states: { open: { on: { pay: 'paid' } }, paid: { entry: 'mail' } } });`;
const systemWith = (body: string, more = '') => `${machineWith(body)}
  export default defineSystem({ actors: { order: { machine: order, persist: true } }, requests: { order: ['pay'] }, ${more} });`;
const workflowWith = (body: string, more = '') => `${machineWith(body)}
  export const machines = { order }; export const repeatActions = true; ${more}
  export const workload = ({ client }) => void client().create('order', '1').send('order', '1', { type: 'pay' });`;
const WRITE = "writeFileSync(out, 'paid');";

scaledTest(
  'sim: an action does no real I/O, even if it catches the error or waits first',
  async (t) => {
    let connections = 0;
    const server = createServer((socket) => {
      connections++;
      socket.destroy();
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.teardown(() => void server.close());
    const { port } = server.address() as AddressInfo;
    const deeds = {
      [`void Promise.resolve().then(() => fetch('http://127.0.0.1:${port}/')).catch(() => {});`]:
        'opens a connection',
      [`connect(${port}, '127.0.0.1').on('error', () => {});`]: 'opens a connection',
      "execFileSync(process.execPath, ['--version']);": 'starts a process',
      [`try { ${WRITE} } catch {}`]: 'changes a file',
      "void fs.promises.open(out, 'a').catch(() => {});": 'changes a file',
      "new Worker('', { eval: true });": 'starts a thread',
    };
    for (const [body, deed] of firstOrRest(Object.entries(deeds))) {
      const { code, all, written } = await sim(t, systemWith(body), ...FEW);
      t.same([code, written], [1, []], body);
      t.match(all, new RegExp(`the action 'mail' ${deed}.*stubs: \\{ 'mail'`, 's'));
    }
    t.equal(connections, 0);
  },
);

test('sim: the entry action of an initial state does no real I/O', async (t) => {
  const atStart = systemWith(WRITE).replace("initial: 'open'", "initial: 'paid'");
  const { code, written } = await sim(t, atStart, '--exhaustive');
  t.same([code, written], [1, []]);
});

repeatTest(
  'sim: an action cannot write to a stream or a session that the module has opened',
  async (t) => {
    let requests = 0;
    const server = createHttp2Server(() => void requests++);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.teardown(() => void server.close());
    const { port } = server.address() as AddressInfo;
    const opened = {
      [`const it = http2.connect('http://127.0.0.1:${port}').on('error', () => {});`]:
        'it.request();',
      'const it = fs.createWriteStream(out);': "it.write('paid');",
    };
    for (const [head, body] of Object.entries(opened)) {
      const ended = await sim(t, head + systemWith(body), ...FEW);
      t.match(ended, { code: 1, all: /the action 'mail' (changes a file|writes to a connection)/ });
    }
    t.equal(requests, 0);
  },
);

test('sim: an action may print and read, and a stub replaces an action by its name', async (t) => {
  const reading = "console.log('paid'); fs.readFileSync(new URL(import.meta.url));";
  t.match(await sim(t, systemWith(reading), ...FEW), { code: 0 });
  for (const words of [['--exhaustive'], FEW]) {
    const stubbed = await sim(t, systemWith(WRITE, 'stubs: { mail: () => {} }'), ...words);
    t.same([stubbed.code, stubbed.written], [0, []]);
    t.notMatch(stubbed.all, /never ran/);
  }
});

repeatTest('sim: durable statecharts and state machines do no real I/O either', async (t) => {
  const durable = await sim(t, workflowWith(WRITE), ...FEW);
  t.same([durable.code, durable.written], [1, []]);
  t.match(durable.all, /the action 'mail' changes a file/);
  const stubs = 'export const stubs = { mail: () => {} };';
  const stubbed = await sim(t, workflowWith(WRITE, stubs), '--seed', '1');
  t.same([stubbed.code, stubbed.written], [0, []]);
  const machine = `export default () => ({ apply() { ${WRITE} }, snapshot: () => 0, restore() {} });
    export const operations = () => [{ add: 1 }];`;
  const replicated = await sim(t, machine, ...FEW);
  t.same([replicated.code, replicated.written], [1, []]);
  t.match(replicated.all, /apply\(\) changes a file/);
  const printing = await sim(t, machine.replace(WRITE, "console.log('paid');"), '--seed', '1');
  t.equal(printing.code, 0, printing.all);
});

scaledTest('sim: a step that depends on a variable of the module fails the search', async (t) => {
  const source = (charge: string) => `const seen = new Set();
    const guard = ({ event }) => !seen.has(event.id);
    const see = ({ event }) => seen.add(event.id);
    const machine = createMachine({ context: { ids: [] }, on: { charge: ${charge} } });
    export default defineSystem({ actors: { bank: { machine, persist: true } }, requests: { bank: [{ type: 'charge', id: 1 }] } });`;
  const branch = 'if (guard(it)) { see(it); it.enqueue.assign({ ids: [1] }); }';
  for (const [charge, words] of firstOrRest([
    ['{ guard, actions: [see, assign({ ids: () => [Date.now()] })] }', ['--exhaustive']],
    [`{ actions: enqueueActions((it) => { ${branch} }) }`, ['--exhaustive']],
    ['{ guard, actions: [see, ({ context }) => context.ids.push(1)] }', FEW],
  ] as const)) {
    t.match(await sim(t, source(charge), ...words), { code: 1, all: /took other transitions/ });
  }
});

repeatTest(
  'sim: ids from a pool of random bytes neither fail a system nor hide its bug',
  async (t) => {
    const source = (limit: number) => `let pool = [];
    const id = () => (pool.length > 0 ? pool : (pool = [...crypto.getRandomValues(new Uint32Array(97))])).pop();
    const machine = createMachine({ context: { ids: [] }, on: { add: { actions: assign({ ids: ({ context }) => [...context.ids, id()] }) } } });
    export default defineSystem({
      actors: { a: { machine, persist: true } },
      requests: { a: [{ send: 'add', times: 2 }] },
      invariant: ({ a }) => a.context.ids.length <= ${limit} || 'too many ids',
    });`;
    t.match(await sim(t, source(2), ...FEW), { code: 0 });
    const broken = await sim(t, source(1), ...FEW);
    t.match(broken, { code: 1, all: /too many ids/ });
    t.notMatch(broken.all, /determinis/);
  },
);

test('sim: a request is a send and an ask, unless it says which', async (t) => {
  const hold = x.assign(({ context, event }: any) => {
    return { n: context.n + 1, held: { ...context.held, [`${senderOf(event)}`]: true } };
  });
  const config = (fields: object) => ({
    actors: { stock: actorOf({ context: { n: 0, held: {} }, on: { hold: { actions: hold } } }) },
    requests: { stock: [1, 2].map(() => ({ send: 'hold', times: 1, ...fields })) },
    invariant: ({ stock: { context } }: any) =>
      Object.keys(context.held).length === context.n || 'a hold is lost',
  });
  t.match(failuresOf(config({})), [/a hold is lost/, /a hold is lost/]);
  t.same(failuresOf(config({ as: 'ask' })), [undefined, undefined]);
});

repeatTest('sim: a repeatable ask whose sender is stored limits the verdict', async (t) => {
  const source = (
    action: string,
  ) => `const machine = createMachine({ context: {}, on: { hold: { actions: ${action} } } });
    export default defineSystem({ actors: { stock: { machine } }, families: { job: { machine: createMachine({}) } },
      requests: { stock: [{ send: 'hold', times: 2 }] }, invariant: () => true });`;
  for (const action of [
    'assign({ last: ({ event }) => senderOf(event) })',
    "sendTo(({ event }) => member('job', senderOf(event)), { type: 'start' })",
  ]) {
    const { stdout } = await sim(t, source(action), '--exhaustive', '--json');
    const limits = [/stores the sender of an ask/];
    t.match(JSON.parse(stdout).exhaustive, { verdict: 'finished', limits });
  }
});

test('sim: a request with create: false creates no member', async (t) => {
  const on = { add: { actions: x.assign({ items: 1 }) }, pay: {} };
  const config = (fields: object) => ({
    families: { order: actorOf({ context: { items: 0 }, on }, { persist: true }) },
    requests: { order: { keys: ['A'], events: ['add', { send: 'pay', ...fields }] } },
    faults: { crash: true, delay: true },
    invariant: (_: unknown, { families }: any) =>
      [...families.order.values()].every((it) => it.context.items > 0),
  });
  t.match(failuresOf(config({})), [/^invariant/, /^invariant/]);
  t.same(failuresOf(config({ create: false })), [undefined, undefined]);
});

test('sim: only true meets eventually, and the failure has the result', async (t) => {
  const actors = { a: actorOf({ context: {} }) };
  const failure = /eventually returned undefined/;
  t.match(failuresOf({ actors, eventually: ({ a }: any) => a.context.paidAt }), [failure, failure]);
});

repeatTest('sim --from: a request that is listed twice keeps both limits', async (t) => {
  const source = `const book = { actions: assign({ n: ({ context }) => context.n + 1 }) };
    export default defineSystem({
      actors: { seats: { machine: createMachine({ context: { n: 0 }, on: { book } }), persist: true } },
      requests: { seats: [{ send: 'book', times: 1 }, { send: 'book', times: 1 }] },
      invariant: ({ seats }) => seats.context.n <= 2,
    });`;
  t.match(await sim(t, source, '--from', 'SAME', ...FEW), { code: 0 });
});
