/** `conclave/testing`: runs a system on the test's own thread, in virtual time. */
import '../../runtime/host/refuse-bundling.js';
import { usage } from '../../runtime/support/errors.js';
import { checkOptions, type NamesOf } from '../../runtime/support/misspelt.js';
import { checkThreadOptions } from '../../runtime/system/system-names.js';
import {
  type CheckTools,
  isSystem,
  type StubsFor,
  type SystemDefinition,
} from '../../services/system/define.js';
import type {
  CloseOptions,
  MachinesIn,
  RunningSystem,
  SystemOptions,
  ThreadsOnly,
} from '../../services/system/options.js';
import { Calls } from './calls.js';
import { TestHost } from './test-host.js';
import { withStubs } from './test-stubs.js';

/** About 140 years. The clock counts microseconds in a double, and must keep each one. */
const ADVANCE_MS_MAX = 2 ** 52 / 1000;

/**
 * The options of `testSystem`.
 *
 * @example
 * const options: TestSystemOptions = { stubs: { charge: async () => 'ok' } };
 */
export interface TestSystemOptions<
  S extends SystemDefinition = SystemDefinition,
  StubNames extends string = string,
> extends Pick<SystemOptions, 'supervision' | 'onSnapshot' | 'onEmit' | 'onStep'> {
  /** These take precedence over the module's stubs. The stub of a promise may be asynchronous. */
  readonly stubs?: StubsFor<MachinesIn<S>, CheckTools['memory'], StubNames>;
}

/**
 * The result of `testSystem`. It has the references and calls of a `RunningSystem`.
 *
 * @example
 * const waitAnHour = (system: TestSystem) => system.advance(3_600_000);
 */
export interface TestSystem<S extends SystemDefinition = SystemDefinition>
  extends Omit<RunningSystem<S>, ThreadsOnly> {
  /** Moves the virtual time forward, and fires each timer at its due time. */
  advance(ms: number): Promise<void>;
}

const OPTIONS: NamesOf<TestSystemOptions> = {
  stubs: 0,
  supervision: 0,
  onSnapshot: 0,
  onEmit: 0,
  onStep: 0,
};

/**
 * Runs a system for a unit test: without threads, files or faults, and with stubs instead of its
 * invokes. A violation of the invariant, or an exception that no caller receives, rejects the
 * current call and `close`.
 *
 * @example
 * const light = createMachine({ initial: 'off', states: { off: { after: { 9: 'on' } }, on: {} } });
 * const system = testSystem(defineSystem({ actors: { light: { machine: light } } }));
 * await system.advance(9);
 * console.log((await system.actors.light.getSnapshot()).value); // on
 * await system.close();
 */
export function testSystem<S extends SystemDefinition, StubNames extends string = string>(
  definition: S,
  options: TestSystemOptions<NoInfer<S>, StubNames> = {},
): TestSystem<S> {
  if (!isSystem(definition)) {
    throw usage('testSystem needs the result of defineSystem; import the module, and pass that');
  }
  checkOptions('testSystem', options, OPTIONS);
  checkThreadOptions(options);
  const { stubs = {}, ...hostOptions } = options;
  const host = new TestHost(withStubs(definition, stubs), hostOptions);
  const { scheduler, monitor } = host;
  const { references, calls: application } = host.application;
  const calls = new Calls(scheduler, monitor);
  host.start();

  const advance = async (ms: number): Promise<void> => {
    if (!(typeof ms === 'number' && ms >= 0 && scheduler.now() / 1000 + ms < ADVANCE_MS_MAX)) {
      throw usage(`advance needs a finite number of milliseconds from 0, not ${String(ms)}`);
    }
    if (references.closed !== undefined) throw references.closed;
    await scheduler.advance(Math.round(ms * 1000));
  };
  const close = async (given?: CloseOptions): Promise<void> => {
    calls.beginDeferred();
    await application.close(given ?? {});
    await scheduler.run();
    if (monitor.firstFailure !== undefined) throw monitor.firstFailure;
  };
  const trackedAll = (all: Readonly<Record<string, object>>): object => {
    return Object.fromEntries(Object.entries(all).map(([name, it]) => [name, calls.tracked(it)]));
  };
  return {
    ...calls.tracked({ ...application, advance }),
    actors: trackedAll(application.actors),
    families: trackedAll(application.families),
    deadLetters: calls.tracked(application.deadLetters),
    close,
    [Symbol.asyncDispose]: () => close(),
  } as TestSystem<S>;
}
