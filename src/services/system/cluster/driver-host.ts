/**
 * Adapts the host of one driver's incarnation to a cluster. The driver's writes go to the table,
 * and its invokes obey the server's lease and handover.
 */

import type { AnyEventObject } from 'xstate';
import { ByteWriter } from '../../../../actors/codec/bytes.js';
import { assert } from '../../../../machines/assert.js';
import type { EventLoop, Timer } from '../../../runtime/support/event-loop.js';
import type { SystemActor } from '../define.js';
import { fatalError } from '../fatal-work.js';
import type { MachineHost, RunningInvoke, TablePort } from '../host.js';
import { invokesPromise } from '../promise-options.js';
import { withoutPlace } from '../storage/rows.js';
import type { ReplicaPort } from '../storage/unapplied-rows.js';
import { clusterUnixMs, TENURE_CELLS } from './tenure.js';

/** The connection of an incarnation to the thread that runs the server. */
export interface DriverLink {
  readonly loop: EventLoop;
  /** See `TENURE_CELLS`. */
  readonly cells: Float64Array;
  /** Its only element is the number of this driver's running promises. */
  readonly promises: Int32Array;
  /** Undefined if the driver has got all its rows at its start. */
  readonly replica: ReplicaPort | undefined;
  /** Passes on one turn's rows. `onCommit` gets the token once they are committed. */
  write(rows: Uint8Array, token: number): void;
  onCommit(listener: (token: number) => void): void;
  /** Called when the driver has found that the lease is over. */
  onLeaseEnd(): void;
  /** Runs a step on probation. Returns undefined, without running it, if it is the fatal one. */
  supervise<T>(name: string, event: AnyEventObject, step: () => T): T | undefined;
  onStop(cleanup: () => void): void;
}

export function clusterHost<Host extends MachineHost>(
  host: Host,
  spec: SystemActor,
  link: DriverLink,
): Host {
  const { cells } = link;
  const invokes = new LeasedInvokes(link);
  let probationSteps = 0;
  return {
    ...host,
    ...(spec.persist && { table: tablePort(link) }),
    unixMs: () => clusterUnixMs(link.loop, cells),
    isClosing: () => invokes.isLeaseOver || host.isClosing(),
    isHandingOver: () => cells[TENURE_CELLS.isHandingOver] === 1,
    probationSteps: () => (cells[TENURE_CELLS.isOnProbation] === 1 ? probationSteps : undefined),
    invoke: (name, invoke, listener) => {
      const start = (settle: typeof listener.settle): RunningInvoke => {
        const begin = () => host.invoke(name, invoke, { ...listener, settle });
        return listener.bursts?.start(begin) ?? begin();
      };
      return invokes.add(start, listener.settle, invokesPromise(spec.machine, invoke));
    },
    run: (name, step, event) => {
      if (event === undefined || cells[TENURE_CELLS.isOnProbation] === 0) {
        return host.run(name, step, event);
      }
      probationSteps++;
      const result = link.supervise(name, event, () => host.run(name, step, event));
      if (result !== undefined) return result;
      throw fatalError(`the step of '${event.type}'`, 'process');
    },
  };
}

function tablePort(link: DriverLink): TablePort {
  let writer = new ByteWriter();
  let lastToken = 0;
  return {
    write: (record, token) => {
      const parts = record as readonly Uint8Array[];
      const [first = new Uint8Array(), rest] = parts;
      assert(parts.length <= 2 && token >= lastToken, 'a driver writes whole rows, in order');
      writer.u32(first.length + (rest?.length ?? 0));
      // A commit is atomic, so a record need not say where it is in its write.
      writer.u8(withoutPlace(first[0] as number)).raw(first.subarray(1));
      if (rest !== undefined) writer.raw(rest);
      lastToken = token;
    },
    forget: () => {},
    replica: link.replica,
    receipts: {
      elapsedMs: () => link.loop.elapsedMs(),
      confirmedMs: (slot) => {
        const confirmedMs = link.cells[TENURE_CELLS.confirmedMs + slot];
        assert(confirmedMs !== undefined, 'a stored reply belongs to the slot of a server');
        return confirmedMs;
      },
    },
    flush: () => {
      if (writer.sizeBytes === 0) return;
      const rows = writer.finish();
      writer = new ByteWriter();
      link.write(rows, lastToken);
    },
    onCommit: link.onCommit,
  };
}

type Settle = Parameters<MachineHost['invoke']>[2]['settle'];

/** The invokes of one incarnation. */
class LeasedInvokes {
  isLeaseOver = false;
  readonly #link: DriverLink;
  readonly #running = new Set<RunningInvoke>();
  /** The starts of the callbacks that wait for the end of the earlier server's lease. */
  #postponed: (() => void)[] | undefined;
  #leaseTimer: Timer | undefined;

  constructor(link: DriverLink) {
    const { loop, cells, promises } = link;
    this.#link = link;
    Atomics.store(promises, 0, 0);
    const waitMs = (cells[TENURE_CELLS.callbacksFromMs] as number) - loop.elapsedMs();
    if (waitMs > 0) this.#postponed = [];
    const startTimer = this.#postponed && loop.after(waitMs, () => this.#startPostponed());
    this.#watchLease();
    link.onStop(() => {
      loop.cancel(startTimer);
      loop.cancel(this.#leaseTimer);
    });
  }

  add(start: (settle: Settle) => RunningInvoke, settle: Settle, isPromise: boolean): RunningInvoke {
    const postponed = isPromise ? undefined : this.#postponed;
    if (postponed === undefined) return this.#start(start, settle, isPromise);
    const events: AnyEventObject[] = [];
    let running: RunningInvoke | undefined;
    let isStopped = false;
    postponed.push(() => {
      // A callback whose state was left meanwhile must still get the events that were sent to it.
      if (isStopped && events.length === 0) return;
      running = this.#start(start, settle, isPromise);
      for (const event of events) running.send(event);
      if (isStopped) running.stop();
    });
    return {
      isPromise,
      send: (event) => (running ? running.send(event) : events.push(event)),
      stop: () => {
        isStopped = true;
        running?.stop();
      },
    };
  }

  #start(
    start: (settle: Settle) => RunningInvoke,
    settle: Settle,
    isPromise: boolean,
  ): RunningInvoke {
    const { promises } = this.#link;
    let inner: RunningInvoke | undefined;
    const end = (): void => {
      if (this.#running.delete(running) && isPromise) Atomics.sub(promises, 0, 1);
    };
    const running: RunningInvoke = {
      isPromise,
      send: (event) => inner?.send(event),
      stop: () => {
        end();
        inner?.stop();
      },
    };
    if (!this.#hasLease()) return running;
    this.#running.add(running);
    if (isPromise) Atomics.add(promises, 0, 1);
    inner = start((outcome) => {
      settle(outcome);
      end();
    });
    return running;
  }

  #startPostponed(): void {
    const starts = this.#postponed ?? [];
    this.#postponed = undefined;
    for (const start of starts) start();
  }

  #hasLease(): boolean {
    return !this.isLeaseOver && this.#leaseLeftMs() > 0;
  }

  #leaseLeftMs(): number {
    const { cells, loop } = this.#link;
    return (cells[TENURE_CELLS.leaseEndMs] as number) - loop.elapsedMs();
  }

  #watchLease(): void {
    const leftMs = this.#leaseLeftMs();
    if (leftMs > 0) {
      this.#leaseTimer = this.#link.loop.after(Math.ceil(leftMs), () => this.#watchLease());
      return;
    }
    this.isLeaseOver = true;
    for (const running of this.#running) running.stop();
    this.#link.onLeaseEnd();
  }
}
