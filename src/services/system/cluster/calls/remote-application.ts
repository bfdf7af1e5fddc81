/** The calls of a remote caller, or of the application on a server of a cluster, through a link. */
import type { Address, Outgoing } from '../../../../../actors/ports.js';
import { Endpoint } from '../../../../runtime/host/endpoint.js';
import { failureError } from '../../../../runtime/host/failure.js';
import type { EventLoop, Timer } from '../../../../runtime/support/event-loop.js';
import { Caller } from '../../application/caller.js';
import type { SystemActor, SystemDefinition } from '../../define.js';
import { APPLICATION } from '../../messaging/addresses.js';
import { CALLERS_PER_SLOT, CORRELATIONS_PER_SLOT } from '../../messaging/call-header.js';
import { driverSpecsOf } from '../driver-specs.js';
import { randomId } from '../table/client.js';
import type { Carried } from './messages.js';
import type { LinkListener, SessionLink } from './session-link.js';

const EXPIRED =
  'this caller was out of touch with the system for so long that its identity expired';

export interface RemoteParts {
  readonly definition: SystemDefinition;
  readonly loop: EventLoop;
  /** 0 for a remote caller, which gets its id through `identify`. */
  readonly slot: number;
  link(): SessionLink;
}

export class RemoteApplication implements LinkListener {
  readonly caller: Caller;
  readonly endpoint: Endpoint;
  /** The named actors and the partitions. */
  readonly drivers: Map<Address, SystemActor>;
  readonly #parts: RemoteParts;
  /** The calls to drivers without `persist` that no session has taken. They are sent only once. */
  #unsent: Carried<'call'>[] = [];
  readonly #offset: number;
  #alarm: { readonly deadline: number; readonly timer: Timer } | undefined;

  constructor(parts: RemoteParts) {
    const { definition, loop, slot } = parts;
    this.#parts = parts;
    this.drivers = driverSpecsOf(definition);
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
    const id = slot * CALLERS_PER_SLOT + (randomId(loop) % CALLERS_PER_SLOT);
    this.caller = new Caller(this.endpoint, id);
  }

  /** See `CallerListener.onAdmitted`. */
  identify(id: number, expiredUpTo: number): void {
    this.caller.id = id;
    if (expiredUpTo > 0) this.endpoint.failUpTo(expiredUpTo - this.#offset, EXPIRED);
  }

  onSession(): void {
    for (const driver of this.drivers.keys()) this.caller.repeat(driver);
    this.#dropEndedCalls();
    for (const call of this.#unsent.splice(0)) this.#parts.link().call(call);
  }

  onMessage(message: Parameters<LinkListener['onMessage']>[0]): void {
    const { driver } = message;
    if (message.type === 'resend') this.caller.repeat(driver);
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
    if (!isSent && !this.drivers.get(driver)?.persist) this.#unsent.push(call);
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
