/** Temporal values are refused until no server runs the previous release. */
import { readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { createMachine } from 'xstate';
import { recover } from '../../src/entry/lazy.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { projectWith } from '../tools/cli/user-project.js';
import { until } from '../until.js';
import { importPrevious, PREVIOUS, previousRelease, skip } from './previous-release.js';

file.setTimeout(0);

const FILES = {
  'loans.mjs': `export default class {
    due = null;
    apply(due) { this.due = due && Temporal.PlainDate.from(due); }
    read() { return this.due; }
    snapshot() { return { due: this.due }; }
    restore({ due }) { this.due = due; }
  }`,
  'system.mjs': `import { defineSystem } from 'conclave/system';
    import { assign, createMachine } from 'xstate';
    const set = { actions: assign({ due: ({ event }) => Temporal.PlainDate.from(event.due) }) };
    const machine = createMachine({ context: { due: null }, on: { set } });
    export default defineSystem({ actors: {}, families: { loan: { machine, persist: true } } });`,
};
const due = Temporal.PlainDate.from('2030-05-01');
const REFUSED = { message: /a Temporal.PlainDate .*need cluster version 8/ };
const options = { skip: skip || (PREVIOUS.clusterVersion >= 8 && 'every release has version 8') };

// biome-ignore lint/suspicious/noExplicitAny: the two releases have different types.
type Untyped = any;
type Start = (library: Untyped, project: string, options: object) => Promise<Untyped>;

/** Returns two new servers of a cluster whose third, old server is down, and the upgrade's end. */
async function unfinishedUpgrade(t: Test, entry: string, startServer: Start) {
  const projects = { old: projectWith(t, FILES), new: projectWith(t, FILES) };
  rmSync(join(projects.old, 'node_modules/conclave'));
  symlinkSync(previousRelease('..'), join(projects.old, 'node_modules/conclave'));
  const libraries = { old: await importPrevious(entry), new: await import(`../../${entry}`) };
  const root = t.testdir();
  const ports = await freePorts(3);
  const start = async (release: 'old' | 'new', at: number) => {
    const addresses = ports.map((port) => `127.0.0.1:${port}`);
    const own = { join: addresses, peerPort: ports[at], dataDir: join(root, `${at}`) };
    const server = await startServer(libraries[release], projects[release], own);
    t.teardown(() => server.close());
    return server;
  };
  const servers = await Promise.all(ports.map((_, at) => start('old', at)));
  for (const at of [0, 1]) {
    await servers[at].close();
    servers[at] = await start('new', at);
  }
  await servers[2].close();
  return { server: servers[0], finish: () => start('new', 2) };
}

/** Repeats a call until the cluster version has risen. */
function untilAccepted(call: () => Promise<unknown>): Promise<void> {
  const isLate = (error: Error) => !REFUSED.message.test(error.message) && Promise.reject(error);
  return until(() => call().then(() => true, isLate));
}

test('upgrade: a state machine gets Temporal values at version 8', options, async (t) => {
  const { server, finish } = await unfinishedUpgrade(t, 'src/entry/lazy.js', (library, at, own) =>
    library.startReplicated({ ...own, stateMachine: join(at, 'loans.mjs') }),
  );
  await t.rejects(server.submit(due), REFUSED);
  await t.rejects(server.read(due), REFUSED);
  await server.submit(String(due));
  await t.rejects(server.read(), REFUSED);
  await t.rejects(server.snapshot(), REFUSED);
  await finish();
  await untilAccepted(() => server.submit(due));
  await untilAccepted(() => server.snapshot());
  await untilAccepted(async () => t.type(await server.read(), Temporal.PlainDate));
});

test('upgrade: a recovered state with a Temporal value has version 8', options, async (t) => {
  const project = projectWith(t, FILES);
  const stateMachine = join(project, 'loans.mjs');
  const previous = await importPrevious();
  for (const [version, operation] of [[7, null] as const, [8, String(due)] as const]) {
    const [dataDir, output] = [join(project, `data${version}`), join(project, `backup${version}`)];
    // The snapshot of the previous release would lose the value, so `close` keeps the log.
    const loans = await previous.startReplicated({ stateMachine, dataDir, replicas: 1 });
    await loans.submit(operation).finally(() => loans.close());
    await recover({ dataDir, stateMachine, output });
    // The version follows the 8 bytes of the magic number.
    t.equal(readFileSync(output).readUInt32LE(8), version);
  }
});

test('upgrade: a system gets Temporal values at version 8', options, async (t) => {
  const entry = 'src/services/system/index.js';
  const { server, finish } = await unfinishedUpgrade(t, entry, (library, at, own) =>
    library.startSystem({ ...own, module: join(at, 'system.mjs') }),
  );
  const loan = server.families.loan.get('1');
  const limits = { timeoutMs: Infinity };
  await t.rejects(loan.send({ type: 'set', due }, limits), REFUSED);
  await t.rejects(loan.send({ type: 'set', due: String(due) }, limits), REFUSED);
  await finish();
  await untilAccepted(() => loan.send({ type: 'set', due }, limits));
  t.type((await loan.getSnapshot(limits)).context.due, Temporal.PlainDate);
});

test('upgrade: a durable statechart gets Temporal values at version 8', options, async (t) => {
  const loan = createMachine({ context: ({ input }) => ({ due: input }) });
  const { server, finish } = await unfinishedUpgrade(t, 'src/entry/durable.js', (library, _, own) =>
    library.startDurable({ ...own, machines: { loan } }),
  );
  const create = () => server.create('loan', '1', { input: due });
  await t.rejects(create(), REFUSED);
  await finish();
  await untilAccepted(create);
  t.type((await server.get('loan', '1').getSnapshot()).context.due, Temporal.PlainDate);
});
