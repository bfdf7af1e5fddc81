/** One incarnation of a production driver, with a mailbox and the services of a thread. */
import { Actor } from '../../../../actors/actor.js';
import { concatenate } from '../../../../actors/codec/bytes.js';
import type { Address, Envelope, Input, Outgoing } from '../../../../actors/ports.js';
import type { PortContext, ThreadContext } from '../../../runtime/host/binding.js';
import { LINK_GAP_EVENT } from '../../../runtime/host/control-protocol.js';
import type { Timer } from '../../../runtime/support/event-loop.js';
import { clusterHost, type DriverLink } from '../../../services/system/cluster/driver-host.js';
import { replicaPort, type StartRows } from '../../../services/system/cluster/epoch-rows.js';
import {
  clusterUnixMs,
  TENURE_CELLS,
  type Tenure,
} from '../../../services/system/cluster/tenure.js';
import { StateLoader } from '../../../services/system/deploys/state-loader.js';
import { partitionBinding } from '../../../services/system/families/partition.js';
import { StoredMembers } from '../../../services/system/families/stored-members.js';
import type { ActorQueries, MemberQueries, PartitionHost } from '../../../services/system/host.js';
import { type LinkMemory, localDriversOf } from '../../../services/system/links/link-host.js';
import { machineBinding } from '../../../services/system/machine-actor.js';
import { ownerOf } from '../../../services/system/messaging/addresses.js';
import type { CallerTable } from '../../../services/system/messaging/caller-table.js';
import { decodeMessage } from '../../../services/system/messaging/messages.js';
import { recordsIn } from '../../../services/system/storage/rows.js';
import { SILENT_HOST } from '../links/drivers.js';
import { BANK, NAMES, SPECS, type Statement } from './bank.js';
import { HashedRows } from './checker.js';
import { allRowsOf } from './deploys.js';
import type { TableParts } from './table-host.js';
import { type FreezingThread, MILLI } from './threads.js';

export const DRIVERS = localDriversOf(BANK, NAMES);
const PROMISE_MS_MAX = 400;

/** A named actor or a partition in one epoch. This outlasts its incarnations. */
export interface DriverSlot extends Omit<TableParts, 'network'> {
  readonly server: string;
  readonly version: string;
  readonly name: Address;
  /** The thread of the server, and that of its drivers. */
  readonly main: FreezingThread;
  readonly thread: FreezingThread;
  readonly tenure: Tenure;
  readonly memory: LinkMemory;
  readonly workMarks: Float64Array;
  readonly callers: CallerTable;
  route(envelope: Envelope): void;
  /** Called after each committed step that adds to an account's history. */
  onBooked(account: Address): void;
}

type Reader = (record: Uint8Array | undefined) => void;

export class Incarnation {
  readonly promises = new Int32Array(1);
  readonly number: number;
  queries: (ActorQueries & Partial<MemberQueries>) | undefined;
  isClosing = false;
  /** Set by the driver. It cuts off new work, and returns true while work is left. */
  drain = (): boolean => false;
  readonly #slot: DriverSlot;
  #stage: 'loading' | 'running' | 'stopped' = 'loading';
  #actor: Pick<Actor<never, never, unknown>, 'start' | 'turn'> | undefined;
  #mailbox: Input[] = [];
  #alarm: Timer | undefined;
  readonly #cleanups: (() => void)[] = [];
  /** The last published record of a named actor, and the reads that wait for the first one. */
  #published: Uint8Array | undefined;
  readonly #readers: Reader[] = [];

  constructor(slot: DriverSlot, number: number) {
    this.#slot = slot;
    this.number = number;
  }

  get isIdle(): boolean {
    return this.#stage === 'running' && !this.drain() && this.#mailbox.length === 0;
  }

  start(start: StartRows): void {
    if (this.#stage === 'stopped') return;
    const { name, version, thread, bug } = this.#slot;
    const spec = NAMES.actors.has(name) ? SPECS.bank : SPECS.account;
    const onDrain: ThreadContext['onDrain'] = (drain) => {
      this.drain = drain;
    };
    const context: PortContext = {
      name,
      incarnation: this.number,
      input: undefined,
      complete: (port, event) => this.put({ type: 'completed', port, event }),
      onStop: (cleanup) => this.#cleanups.push(cleanup),
      thread: { onDrain } as ThreadContext,
    };
    const correct = this.#link(context, start);
    const link = { ...correct, ...bug?.link?.(correct) };
    const hostOf = () => clusterHost(this.#host(), spec, link);
    const unixMs = () => clusterUnixMs(thread, link.cells);
    const loader = new StateLoader(spec, { isDeploy: true, unixMs });
    const load = (records: Iterable<Uint8Array>): StoredMembers => {
      const source = { replica: link.replica, code: { version, fingerprint: version } };
      const members = new StoredMembers(ownerOf(name), loader, records, source);
      bug?.onLoad?.(members);
      return members.convertLater('summaries');
    };
    const { definition, ports } = NAMES.actors.has(name)
      ? machineBinding(spec, hostOf)
      : partitionBinding(spec, hostOf, load);
    const router = { send: (message: Outgoing) => this.#send(message) };
    this.#actor = new Actor(definition, {
      ports: { ...ports?.(context), router },
      clock: { now: () => this.#slot.sim.now },
      random: { uint32: () => thread.random() },
      commit: () => true,
      wakeAt: (deadline) => {
        thread.cancel(this.#alarm);
        if (deadline === undefined) return;
        this.#alarm = thread.after((deadline - this.#slot.sim.now) / MILLI, () => this.#turn());
      },
    });
    const sections = start.rows.get(name) ?? [];
    const records = [...recordsIn(sections)].filter((it) => !bug?.omits?.(ownerOf(name), it));
    this.#stage = 'running';
    this.#actor.start({ name, incarnation: this.number, input: undefined, records });
    for (const reader of this.#readers.splice(0)) thread.soon(reader as () => void);
    thread.soon(() => this.#turn());
  }

  stop(): void {
    this.#stage = 'stopped';
    this.#slot.thread.cancel(this.#alarm);
    for (const cleanup of this.#cleanups.splice(0)) cleanup();
  }

  put(input: Input): void {
    if (this.#mailbox.push(input) === 1) this.#slot.thread.soon(() => this.#turn());
  }

  read(account: Address, answer: Reader): void {
    if (this.queries?.read) this.queries.read(account, answer as never);
    else if (this.#published) answer(this.#published);
    else this.#readers.push(() => this.read(account, answer));
  }

  #turn(): void {
    if (this.#stage === 'running') this.#actor?.turn(this.#mailbox.splice(0));
  }

  #send({ to, kind, rpc = 'none', correlation = 0, payload: parts }: Outgoing): void {
    const { name: from, route } = this.#slot;
    const payload = concatenate([parts].flat()).slice();
    route({ from, to, incarnation: this.number, kind, rpc, correlation, payload });
  }

  #link({ onStop }: PortContext, start: StartRows): DriverLink {
    const { name, main, thread, tenure, checker } = this.#slot;
    const rows = new HashedRows(name, allRowsOf(start, name));
    let onCommit: ((token: number) => void) | undefined;
    return {
      loop: thread,
      cells: tenure.cells,
      promises: this.promises,
      replica: start.memory && replicaPort(start.memory, name, tenure.cells),
      write: (bytes, token) => {
        const committed = (): void => thread.soon(() => onCommit?.(token));
        rows.write([bytes]);
        checker.onWrite(rows);
        main.soon(() => this.#stage === 'running' && tenure.write(name, bytes, committed));
      },
      onCommit: (listener) => {
        onCommit = listener;
      },
      onLeaseEnd: () => main.soon(() => tenure.checkLease()),
      supervise: (_name, _event, step) => step(),
      onStop,
    };
  }

  #host(): PartitionHost {
    const { sim, name, thread, checker, memory, workMarks, callers, onBooked } = this.#slot;
    const report = (_: Address, message: string): void => {
      sim.violate('system.S28', `'${name}' reports: ${message}`);
    };
    const warn = (event: string, message: string) =>
      event === LINK_GAP_EVENT && report(name, message);
    return {
      ...SILENT_HOST,
      names: NAMES,
      links: { drivers: DRIVERS, memory, probes: true, warn },
      workMarks,
      callers,
      monotonicMs: () => thread.elapsedMs(),
      unixMs: () => thread.unixMs(),
      now: () => sim.now,
      isClosing: () => this.isClosing,
      finishesPromises: () => true,
      evictsEarly: () => thread.random() % 2 === 0,
      open: () => {},
      addMember: () => true,
      removeMember: () => {},
      serve: (queries) => {
        this.queries = queries;
      },
      run: (_name, step) => step(),
      invoke: (...given) => this.#invoke(...given),
      publish: (_name, record) => {
        this.#published = record as Uint8Array;
        for (const reader of this.#readers.splice(0)) reader(undefined);
      },
      emit: (account, payload) => {
        checker.onEffect(account, decodeMessage(payload)?.event as Statement, 'an emitted event');
        onBooked(account);
      },
      reportException: report,
    };
  }

  #invoke(...[account, { id, input }, listener]: Parameters<PartitionHost['invoke']>) {
    const { sim, server, thread, tenure, checker } = this.#slot;
    const invoke = { server, thread, account, isPromise: id === 'audit' };
    let timer: Timer | undefined;
    checker.invokes.add(invoke);
    if (invoke.isPromise) {
      checker.onEffect(account, input as Statement, "a promise's input");
      if (tenure.cells[TENURE_CELLS.isHandingOver] === 1) {
        sim.violate('system.handover', `${server} starts a promise during its handover`);
      }
      timer = thread.after(thread.random() % PROMISE_MS_MAX, () => {
        checker.invokes.delete(invoke);
        listener.settle({ output: undefined });
      });
    }
    return {
      isPromise: invoke.isPromise,
      send: (event: object) => checker.onEffect(account, event as Statement, "a callback's event"),
      stop: () => {
        thread.cancel(timer);
        checker.invokes.delete(invoke);
      },
    };
  }
}
