/** The drivers of one epoch on a simulated thread. It takes the place of `ThreadDrivers`. */
import type { Address, Envelope } from '../../../../actors/ports.js';
import {
  CALLER_BACKLOG_BYTES_MAX,
  type RelayTarget,
} from '../../../services/system/cluster/calls/relay.js';
import type { DriverEpoch, Drivers } from '../../../services/system/cluster/server.js';
import { TENURE_CELLS } from '../../../services/system/cluster/tenure.js';
import { FATAL_WORK_CELLS } from '../../../services/system/fatal-work.js';
import { OWN_CELLS, SYSTEM_CELLS } from '../../../services/system/links/link-host.js';
import { APPLICATION } from '../../../services/system/messaging/addresses.js';
import { CALLER_CELLS, CallerTable } from '../../../services/system/messaging/caller-table.js';
import { misfitIn } from './deploys.js';
import { DRIVERS, type DriverSlot, Incarnation } from './incarnation.js';
import type { FreezingThread } from './threads.js';

const POLL_MS = 5;
const DRAIN_MS = 1_000;

export type DriversParts = Pick<
  DriverSlot,
  'sim' | 'checker' | 'bug' | 'server' | 'main' | 'thread' | 'version'
>;

export class SimDrivers implements Drivers, RelayTarget {
  readonly target = this;
  readonly callerCells = new Float64Array(CALLER_CELLS);
  readonly thread: FreezingThread;
  readonly #parts: DriversParts;
  #epoch: DriverEpoch | undefined;
  readonly #slots = new Map<Address, DriverSlot>();
  readonly #current = new Map<Address, Incarnation>();
  /** Each function passes a read of that account to the current incarnation of its driver. */
  readonly #reads = new Map<() => void, Address>();

  constructor(parts: DriversParts) {
    this.#parts = parts;
    this.thread = parts.thread;
  }

  get hasPromises(): boolean {
    return this.#current.values().some(({ promises }) => promises[0] !== 0);
  }

  start(epoch: DriverEpoch, done: (error?: Error) => void): void {
    const { main, thread, version } = this.#parts;
    const { tenure, start } = epoch;
    const isDeploy = tenure.claimed.version !== version;
    const misfit = isDeploy ? misfitIn(start, version) : undefined;
    if (misfit !== undefined) {
      done(misfit);
      return;
    }
    const system = new Int32Array(SYSTEM_CELLS.length);
    this.#epoch = epoch;
    this.#watchRelay(epoch);
    for (const name of DRIVERS.keys()) {
      const slot = this.#newSlot(name, epoch, system);
      this.#slots.set(name, slot);
      this.#current.set(name, new Incarnation(slot, 1));
    }
    const first = [...this.#current.values()];
    const boot = (): void => {
      thread.soon(() => {
        for (const incarnation of first) incarnation.start(start);
        main.soon(done);
      });
    };
    if (isDeploy) tenure.note({ version }, boot);
    else boot();
  }

  /** Kills a driver, and starts it again from the table. */
  restart(driver: Address): void {
    const last = this.#current.get(driver);
    if (this.#epoch === undefined || last === undefined) return;
    const { tenure, relay, rows } = this.#epoch;
    const next = new Incarnation(this.#slots.get(driver) as DriverSlot, last.number + 1);
    next.isClosing = last.isClosing;
    last.stop();
    this.#current.set(driver, next);
    relay.broadcast({ type: 'resend', driver });
    for (const read of this.#reads.keys()) read();
    tenure.afterCommit(() => {
      rows.read(driver, (start) => this.thread.soon(() => next.start(start)));
    });
  }

  call({ driver: to, correlation, payload }: Parameters<RelayTarget['call']>[0]): void {
    const ends = { from: APPLICATION, to, incarnation: 1 };
    this.#deliver({
      ...ends,
      kind: 'custom',
      rpc: 'request',
      correlation,
      payload: payload.slice(),
    });
  }

  /** A read and a watch also get the account's later states, until they are withdrawn. */
  ask(...[driver, question, asker]: Parameters<RelayTarget['ask']>): () => void {
    const { main, thread, bug } = this.#parts;
    const { name } = question as { name: Address };
    const answer = (state: Uint8Array | undefined): void => {
      main.soon(() => this.#reads.has(read) && asker.answer({ type: 'read', state }));
    };
    const read = (): void => thread.soon(() => this.#current.get(driver)?.read(name, answer));
    if (this.#epoch !== undefined) bug?.onRead?.(this.#epoch.tenure);
    this.#reads.set(read, name);
    read();
    return () => this.#reads.delete(read);
  }

  /** Only remote callers send commands in this scenario. */
  command(): void {
    this.#parts.sim.violate('system.rights', "a remote caller's command reaches the drivers");
  }

  outline(): string {
    return '';
  }

  health(): ReturnType<RelayTarget['health']> {
    return {};
  }

  finishPromises(_: unknown, done: () => void): void {
    const { tenure } = this.#epoch as DriverEpoch;
    tenure.cells[TENURE_CELLS.isHandingOver] = 1;
    this.#until(() => !this.hasPromises, done);
  }

  drain(done: () => void): void {
    const { main, thread } = this.#parts;
    const endMs = main.elapsedMs() + DRAIN_MS;
    const isIdle = () =>
      !thread.isFrozen && [...this.#current.values()].filter((it) => !it.isIdle).length === 0;
    for (const incarnation of this.#current.values()) incarnation.isClosing = true;
    this.#until(() => isIdle() || main.elapsedMs() >= endMs, done);
  }

  stop(done: () => void): void {
    const { main, thread } = this.#parts;
    this.#epoch = undefined;
    thread.soon(() => {
      for (const incarnation of this.#current.values()) incarnation.stop();
      thread.die();
      main.soon(done);
    });
  }

  #watchRelay({ relay }: DriverEpoch): void {
    const { sim, checker, bug } = this.#parts;
    const { callers } = relay;
    const remove = callers.remove.bind(callers);
    callers.remove = (id) => {
      checker.callers.onEnded(id);
      remove(id);
    };
    const tick = relay.tick.bind(relay);
    let last = relay.callerBacklogs();
    relay.tick = () => {
      tick();
      const current = relay.callerBacklogs();
      for (const [session, bytes] of last) {
        if (bytes <= CALLER_BACKLOG_BYTES_MAX() || (current.get(session) ?? 0) <= bytes) continue;
        sim.violate('system.queue', `a remote caller's queue keeps growing above ${bytes} bytes`);
      }
      last = current;
    };
    bug?.onRelay?.(relay);
  }

  #until(condition: () => boolean, done: () => void): void {
    this.#epoch?.tenure.after(POLL_MS, () => (condition() ? done() : this.#until(condition, done)));
  }

  #newSlot(name: Address, { tenure }: DriverEpoch, system: Int32Array): DriverSlot {
    const { main, thread, bug } = this.#parts;
    const callers = new CallerTable(this.callerCells, () => thread.elapsedMs());
    bug?.onCallerTable?.(callers);
    const own = new Float64Array(OWN_CELLS.length);
    const reply = (envelope: Envelope) => this.#epoch?.relay.fromDriver(envelope);
    return {
      ...this.#parts,
      name,
      tenure,
      memory: { system, own, outgoingTo: new Int32Array(DRIVERS.size) },
      workMarks: new Float64Array(FATAL_WORK_CELLS),
      callers,
      onBooked: (account) => {
        for (const [read, name] of this.#reads) if (name === account) read();
      },
      route: (it) => (it.to === APPLICATION ? main.soon(() => reply(it)) : this.#deliver(it)),
    };
  }

  #deliver(envelope: Envelope): void {
    this.#current.get(envelope.to)?.put({ type: 'message', envelope });
  }
}
