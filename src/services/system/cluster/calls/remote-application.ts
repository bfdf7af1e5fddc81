/** The application's references on a server of a cluster. They all go through its `ActiveLink`. */
import { type AnyStateMachine, createMachine, type StateValue } from 'xstate';
import type { Address, Outgoing } from '../../../../../actors/ports.js';
import { Endpoint } from '../../../../runtime/host/endpoint.js';
import { failureError } from '../../../../runtime/host/failure.js';
import type { EventLoop, Timer } from '../../../../runtime/support/event-loop.js';
import { snapshotOf } from '../../../../runtime/xstate/snapshots.js';
import { type CalledDriver, References } from '../../application/references.js';
import { type Asker, REAL_CLOCK, SnapshotReader } from '../../application/snapshot-reader.js';
import type { SystemDefinition } from '../../define.js';
import { APPLICATION, partitionsOf, threadNames } from '../../messaging/addresses.js';
import { type ActorState, readRecord, stateOf } from '../../storage/records.js';
import type { Question } from '../../threads/feed.js';
import { type Cancel, randomId } from '../table/client.js';
import type { ActiveLink, LinkListener } from './active-link.js';
import { type Carried, CORRELATIONS_PER_SLOT } from './messages.js';

export interface RemoteParts {
  readonly definition: SystemDefinition;
  readonly loop: EventLoop;
  readonly slot: number;
  link(): ActiveLink;
  readonly assertCapacity: () => void;
}

export class RemoteApplication implements LinkListener {
  readonly references: References;
  readonly endpoint: Endpoint;
  readonly #parts: RemoteParts;
  readonly #drivers = new Map<Address, CalledDriver>();
  /** The calls to drivers without `persist` that no session has taken. They are sent only once. */
  #unsent: Carried<'call'>[] = [];
  readonly #offset: number;
  #alarm: { readonly deadline: number; readonly timer: Timer } | undefined;

  constructor(parts: RemoteParts) {
    const { definition, loop, slot, link } = parts;
    const names = threadNames(definition, '');
    this.#parts = parts;
    for (const [name, spec] of Object.entries({ ...definition.actors, ...definition.families })) {
      for (const driver of names.families.has(name) ? partitionsOf(name) : [name]) {
        const reader = new RemoteReader(spec.machine, driver, link);
        this.#drivers.set(driver, { reader, persists: spec.persist === true });
      }
    }
    // The random part keeps a reply to an earlier process from answering a call of this one.
    this.#offset = slot * CORRELATIONS_PER_SLOT + (randomId(loop) % (CORRELATIONS_PER_SLOT / 4));
    this.endpoint = new Endpoint({
      name: APPLICATION,
      id: 0,
      incarnation: 1,
      processOffset: this.#offset,
      router: { send: (_id, _incarnation, it) => this.#send(it), flush() {}, isReceiving: true },
      now: () => this.#nowMicros(),
      alarm: (deadline) => this.#setAlarm(deadline),
      onClose: () => loop.cancel(this.#alarm?.timer),
    });
    this.references = new References(this.endpoint, names, this.#drivers, parts);
  }

  onSession(): void {
    for (const driver of this.#drivers.keys()) this.references.caller.repeat(driver);
    this.#dropEndedCalls();
    for (const call of this.#unsent.splice(0)) this.#parts.link().call(call);
  }

  onMessage(message: Parameters<LinkListener['onMessage']>[0]): void {
    const { driver } = message;
    if (message.type === 'resend') this.references.caller.repeat(driver);
    else if (message.type === 'crashed') {
      this.endpoint.actorCrashed(driver, failureError(message.error), message.restartInMs);
    } else {
      const { correlation, payload } = message;
      const ends = { from: driver, to: APPLICATION, incarnation: 1 };
      this.endpoint.deliver({ ...ends, kind: 'custom', rpc: 'reply', correlation, payload });
    }
  }

  #send({ to: driver, correlation = 0, payload }: Outgoing): void {
    const call = { type: 'call', driver, correlation, payload: payload as Uint8Array } as const;
    const isSent = this.#parts.link().call(call);
    if (!isSent && !this.#drivers.get(driver)?.persists) this.#unsent.push(call);
  }

  #dropEndedCalls(): void {
    const isPending = (it: Carried<'call'>) =>
      this.endpoint.isPending(it.correlation - this.#offset);
    this.#unsent = this.#unsent.filter(isPending);
  }

  #nowMicros(): number {
    return Math.floor(1000 * this.#parts.loop.elapsedMs());
  }

  #setAlarm(deadline: number | undefined): void {
    const { loop } = this.#parts;
    if (deadline === undefined || deadline >= (this.#alarm?.deadline ?? Infinity)) return;
    loop.cancel(this.#alarm?.timer);
    const delayMs = Math.min(Math.ceil((deadline - this.#nowMicros()) / 1000), ALARM_MS_MAX);
    const timer = loop.after(Math.max(0, delayMs), () => {
      this.#alarm = undefined;
      this.endpoint.turn(this.#nowMicros());
      if (this.#unsent.length > 2 * this.endpoint.openCount) this.#dropEndedCalls();
      this.#setAlarm(this.endpoint.nextDeadline());
    });
    this.#alarm = { deadline, timer };
  }
}

/** A timer cannot wait for every timeout that a call may have. */
const ALARM_MS_MAX = 3_600_000;

class RemoteReader extends SnapshotReader {
  readonly #driver: Address;
  readonly #link: () => ActiveLink;

  constructor(machine: AnyStateMachine, driver: Address, link: () => ActiveLink) {
    super(machine, REAL_CLOCK);
    this.#driver = driver;
    this.#link = link;
  }

  ask(question: Question, asker: Asker): Cancel {
    return this.#link().ask(this.#driver, question, asker);
  }

  /** During a deploy, the record may come from a version whose machine has other states. */
  protected override decodeRecord(bytes: Uint8Array): ActorState {
    const record = readRecord(bytes);
    const stored = { ...record, children: {} };
    const snapshot =
      snapshotOf(this.machine, stored) ??
      snapshotOf(createMachine({ id: record.machine, ...statesOf(record.value) }), stored);
    return stateOf(record, Object.assign(snapshot as never, { status: record.status }));
  }
}

/** The configuration of a machine that has exactly the states of this value. */
function statesOf(value: StateValue): object {
  const regions = Object.entries(typeof value === 'string' ? { [value]: {} } : value);
  const states = Object.fromEntries(regions.map(([key, it = {}]) => [key, statesOf(it)]));
  if (regions.length === 0) return {};
  return regions.length === 1 ? { initial: regions[0]?.[0], states } : { type: 'parallel', states };
}
