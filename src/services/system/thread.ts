/** The module that each thread of a system runs. It hosts one of the user's machines. */
import type { MessagePort } from 'node:worker_threads';
import {
  type AnyActorLogic,
  type AnyMachineSnapshot,
  type AnyStateMachine,
  createActor,
} from 'xstate';
import type { ActorBinding, ThreadContext } from '../../runtime/host/binding.js';
import { describeFailure } from '../../runtime/host/failure.js';
import { compiledFiles } from '../../runtime/loader/compiled.js';
import { loadModule } from '../../runtime/loader/load.js';
import { redirectOutput } from '../../runtime/loader/thread-output.js';
import { usage } from '../../runtime/support/errors.js';
import { queueMicrotask, sleep } from '../../runtime/support/timers.js';
import { catalogOf } from '../durable/xstate/internals.js';
import { BACKLOG_MAX, type Report, sharedCounter, type ThreadInput } from './feed.js';
import { requireSystem } from './load.js';
import { lastRecordOf, machineBinding, type Outcome } from './machine-actor.js';
import { decodeRecord, encodeSnapshot, type Invoke } from './records.js';

const LOADING_POLL_MS = 2;

export async function actor(input: ThreadInput): Promise<ActorBinding> {
  const { module, name, server, loading } = input;
  if (input.redirectsOutput) redirectOutput();
  for (const [key, file] of input.compiled) compiledFiles.set(key, file);
  const { actors } = requireSystem(await loadModule(module));
  const spec = actors[name];
  if (spec === undefined) {
    throw usage(`the module has no actor '${name}' in this thread; give the actors fixed names`);
  }
  const binding = machineBinding(spec, ({ thread }) => {
    const reporter = new Reporter(thread as ThreadContext, input);
    // The visualizer recognizes a user's system by this mark.
    thread?.onShow(() => ({ type: 'system' }));
    return {
      server,
      actors: Object.keys(actors),
      input: spec.input,
      log: console.log,
      run: (step) => step(),
      invoke: (invoke, settle) => startPromise(spec.machine, invoke, settle),
      publish: (state) => reporter.publish(state),
      emit: (payload) => reporter.post({ type: 'emitted', payload }),
    };
  });
  return {
    ...binding,
    beforeBoot: async (records) => {
      const last = lastRecordOf(spec, records);
      if (last !== undefined) decodeRecord(last, spec.machine);
      await waitForOthers(loading);
      return last === undefined ? [] : [last];
    },
  };
}

/**
 * The actors start together, once each has accepted its stored state. Otherwise timeouts would
 * expire while other threads still compile. Also, a refused start could store new states, which the
 * earlier code would then refuse too.
 */
async function waitForOthers(loading: Int32Array): Promise<void> {
  Atomics.sub(loading, 0, 1);
  do await sleep(LOADING_POLL_MS);
  while (Atomics.load(loading, 0) > 0);
}

function startPromise(
  machine: AnyStateMachine,
  { id, src, input }: Invoke,
  settle: (outcome: Outcome) => void,
): () => void {
  const child = createActor(catalogOf(machine).get(src) as AnyActorLogic, { id, input });
  child.subscribe({
    next: ({ status, output }) => status === 'done' && settle({ output }),
    // A function that throws at once would otherwise settle in the middle of the turn.
    error: (error) => queueMicrotask(() => settle({ error })),
  });
  child.start();
  return () => child.stop();
}

/** The thread's end of the protocol in `feed.ts`. */
class Reporter {
  readonly #input: ThreadInput;
  readonly #backlog = sharedCounter();
  #port: MessagePort | undefined;
  /** The reports of the first step, which precedes the channel. */
  readonly #early: Report[] = [];
  #state: AnyMachineSnapshot | Uint8Array | undefined;

  constructor(thread: ThreadContext, input: ThreadInput) {
    this.#input = input;
    thread.onChannel((port) => {
      this.#port = port;
      this.post({ type: 'opened', backlog: this.#backlog });
      for (const report of this.#early.splice(0)) this.post(report);
      // A reader also subscribes, so it gets the first state even if that is not on disk yet.
      port.on('message', () => this.#state && this.#postState('read', this.#state));
    });
  }

  publish(state: AnyMachineSnapshot | Uint8Array): void {
    this.#state = state;
    Atomics.add(this.#input.published, 0, 1);
    if (Atomics.load(this.#input.subscribers, 0) > 0) this.#postState('changed', state);
  }

  post(report: Report): void {
    if (this.#port === undefined) {
      this.#early.push(report);
      return;
    }
    Atomics.add(this.#backlog, 0, 1);
    this.#port.postMessage(report);
    while (Atomics.wait(this.#backlog, 0, BACKLOG_MAX) === 'ok');
  }

  #postState(type: 'changed' | 'read', state: AnyMachineSnapshot | Uint8Array): void {
    const number = Atomics.load(this.#input.published, 0);
    try {
      this.post({
        type,
        number,
        record: state instanceof Uint8Array ? state : encodeSnapshot(state),
      });
    } catch (error) {
      // Reading a snapshot must not crash the actor.
      this.post({ type, number, record: describeFailure(error) });
    }
  }
}
