/** The adapter refuses an XState that it cannot control, and warns of values that it alters. */
import { readFileSync } from 'node:fs';
import { test } from 'tap';
import { type AnyStateMachine, assign, createMachine } from 'xstate';
import { XSTATE_VERSION } from '../../../src/runtime/xstate/internals.js';
import { TestCluster } from './test-cluster.js';

const Machine = createMachine({}).constructor as new (config: object) => AnyStateMachine;

/** Runs its actions itself, as XState did before 5.19. */
class WithoutExecutor extends Machine {
  override transition(...[snapshot, event, scope]: Parameters<AnyStateMachine['transition']>) {
    return super.transition(snapshot, event, {
      ...scope,
      actionExecutor: (it) => it.exec?.(it.info, it.params),
    });
  }
}

/** Its actors hide their `systemId`, as those of XState 5.20 do. */
class WithoutSystemId extends Machine {
  override getInitialSnapshot(...given: Parameters<AnyStateMachine['getInitialSnapshot']>) {
    Reflect.deleteProperty(given[0].self, 'systemId');
    return super.getInitialSnapshot(...given);
  }
}

/** Has every member, but leaves the children of a failed machine running, as 5.32 does. */
class WithoutCleanup extends Machine {
  override transition(...[snapshot, event, scope]: Parameters<AnyStateMachine['transition']>) {
    if (event.type.startsWith('xstate.error')) return { ...snapshot, status: 'error' as const };
    return super.transition(snapshot, event, scope);
  }
}

test('a machine of an unsupported XState is refused, wherever it appears', async (t) => {
  const message = /it lacks .*npm install xstate@5/;
  for (const src of [new WithoutExecutor({}), new WithoutSystemId({}), new WithoutCleanup({})]) {
    const cluster = new TestCluster();
    t.throws(() => cluster.start(src), { code: 'USAGE', message });
    t.throws(() => cluster.start(createMachine({ invoke: { src } })), { code: 'USAGE', message });
    const spawner = createMachine({ entry: assign(({ spawn }) => ({ child: spawn(src) })) });
    await t.rejects(cluster.start(spawner).create('1'), { message });
  }
});

test('the advice names the version of the peer dependency', async (t) => {
  const text = readFileSync(new URL('../../../../package.json', import.meta.url), 'utf8');
  const { dependencies, peerDependencies } = JSON.parse(text);
  for (const { xstate } of [dependencies, peerDependencies]) t.equal(xstate, `^${XSTATE_VERSION}`);
});

test('a warning names each part of a value that a restore loses', async (t) => {
  const warnings = t.capture(process, 'emitWarning', () => {});
  const lossy = {
    symbol: { [Symbol('key')]: 1 },
    hidden: Object.defineProperty({}, 'id', { value: 1 }),
    match: /a/.exec('a'),
    map: Object.assign(new Map(), { limit: 1 }),
    pattern: Object.assign(/a/g, { lastIndex: 1 }),
    dictionary: Object.create(null),
  };
  const exact = [/a/, new Date(), new Set([{}]), Buffer.from('a'), new Error('a')];
  const busy = await new TestCluster().start(createMachine({})).create('1');
  for (let left = 1_000; left > 0; left--) await busy.send({ type: 'any' });
  await new TestCluster().start(createMachine({ context: { ...lossy, exact } })).create('1');
  t.same(
    warnings().map(({ args }) => /at '(\w+)'/.exec(String(args[0]))?.[1]),
    Object.keys(lossy),
  );
});
