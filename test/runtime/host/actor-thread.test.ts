import { setImmediate as tick } from 'node:timers/promises';
import { test } from 'tap';
import { ActorThread } from '../../../src/runtime/host/actor-thread.js';
import type { RunningThread } from '../../../src/runtime/host/actor-thread-pool.js';
import { Cell } from '../../../src/runtime/host/cell.js';
import type { FromThread, ThreadBoot } from '../../../src/runtime/host/control-protocol.js';
import { until } from '../../until.js';

const SPECS = [{ name: 'a', module: 'nowhere' }];

/**
 * A thread that the test plays: its task rejects when it is aborted, as Piscina's does, and what it
 * runs goes on until the test lets it end.
 */
class PlayedThread implements RunningThread {
  readonly boot: ThreadBoot;
  readonly ended: Promise<Error>;
  isAborted = false;
  #reject!: (reason: Error) => void;

  constructor(boot: ThreadBoot) {
    this.boot = boot;
    this.ended = new Promise((resolve) => {
      this.#reject = resolve;
    });
  }

  abort(): void {
    this.isAborted = true;
    this.#reject(new Error('aborted'));
  }

  tell(message: FromThread): void {
    this.boot.control.postMessage(message);
  }

  /** Nothing of it runs any more: Node closes its ports. */
  end(): void {
    this.boot.control.close();
  }
}

class PlayedPool {
  readonly threads: PlayedThread[] = [];

  run(boot: ThreadBoot): RunningThread {
    const thread = new PlayedThread(boot);
    this.threads.push(thread);
    return thread;
  }

  get last(): PlayedThread {
    return this.threads.at(-1) as PlayedThread;
  }
}

function makeThread(pool: PlayedPool): ActorThread {
  const shared = {
    directory: new SharedArrayBuffer(4),
    versionCell: new Int32Array(1),
    links: new SharedArrayBuffer(4),
    epochMicros: 0,
    seed: '1',
    processOffset: 0,
    fsync: true,
    memory: false,
    recording: false,
    observed: undefined,
  };
  return new ActorThread({
    pool,
    limits: {},
    setups: [],
    shared,
    thread: 1,
    onLog: () => {},
    onEvents: () => {},
  });
}

/** The state of a promise after all pending events have been handled. */
async function outcome(promise: Promise<unknown>): Promise<'open' | 'settled'> {
  let state: 'open' | 'settled' = 'open';
  const note = (): void => {
    state = 'settled';
  };
  promise.then(note, note);
  for (let turn = 0; turn < 50; turn++) await tick();
  return state;
}

test('actor thread: it counts as dead when its control port closes, not when its task rejects', async (t) => {
  const pool = new PlayedPool();
  const thread = makeThread(pool);
  const killed = thread.kill();
  t.ok(pool.last.isAborted);
  t.equal(await outcome(thread.dead), 'open', 'its code may still be writing');
  t.equal(await outcome(killed), 'open', 'and kill() does not claim otherwise');
  pool.last.end();
  await killed;
  t.match(await thread.dead, { cause: 'killed' });

  const crashed = makeThread(pool);
  pool.last.abort();
  t.equal(await outcome(crashed.dead), 'open', 'also when no stop was requested');
  pool.last.end();
  t.match(await crashed.dead, { cause: 'failed', error: { message: 'aborted' } });
});

/** A cell whose threads are fakes. */
function makeCell(pool: PlayedPool): Cell {
  const owner = {
    start: () => makeThread(pool),
    leave: () => {},
    ended: () => {},
    forget: () => {},
  };
  return new Cell(owner, SPECS, { supervision: { backoffMs: 1 } });
}

test('actor thread: every restart waits until the previous incarnation has fully stopped', async (t) => {
  const pool = new PlayedPool();
  const cell = makeCell(pool);
  const spawned = cell.spawn();
  pool.last.tell({ type: 'ready' });
  await spawned;

  const restarted = cell.restart();
  t.equal(await outcome(restarted), 'open');
  t.equal(pool.threads.length, 1, 'the operator’s restart');
  pool.threads[0]?.end();
  while (pool.threads.length < 2) await tick();
  pool.last.tell({ type: 'ready' });
  await restarted;

  const error = { name: 'Error', message: 'it threw' };
  pool.last.tell({ type: 'failed', actor: 'a', error });
  while (!pool.last.isAborted) await tick();
  await new Promise((resolve) => setTimeout(resolve, 20));
  t.equal(pool.threads.length, 2, 'the supervisor’s restart, its pause long over');
  pool.last.end();
  await until(() => pool.threads.length >= 3);
  const over = cell.kill();
  pool.last.end();
  await over;
});
