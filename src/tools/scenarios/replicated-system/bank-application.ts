/** The checked calls and reads of an application, on a server or in a remote caller. */
import type { Address, Envelope } from '../../../../actors/ports.js';
import type { EventLoop } from '../../../runtime/support/event-loop.js';
import { RemoteApplication } from '../../../services/system/cluster/calls/remote-application.js';
import type { SessionLink } from '../../../services/system/cluster/calls/session-link.js';
import { APPLICATION, driverOf, outgoing } from '../../../services/system/messaging/addresses.js';
import { headerBytesOf } from '../../../services/system/messaging/call-header.js';
import {
  decodeMessage,
  encodeMessage,
  type Refusal,
} from '../../../services/system/messaging/messages.js';
import { accountIn, BANK, type BankEvent, NAMES, type Statement, statementOf } from './bank.js';
import type { TableParts } from './table-host.js';

export interface ApplicationParts extends Pick<TableParts, 'sim' | 'checker'> {
  readonly name: string;
  readonly loop: EventLoop;
  readonly slot: number;
  link(): SessionLink;
}

export class BankApplication extends RemoteApplication {
  /** The unanswered requests. */
  readonly #pending = new Set<{ readonly text: string }>();
  readonly #parts: ApplicationParts;

  constructor(parts: ApplicationParts) {
    super({ ...parts, definition: BANK });
    this.#parts = parts;
  }

  /** Describes a request that has not ended. */
  unanswered(): string | undefined {
    return this.#pending.values().next().value?.text;
  }

  call(account: Address, event: BankEvent, timeoutMs: number): void {
    const { sim, checker, name, loop } = this.#parts;
    const { caller } = this;
    const isAsk = event.type !== 'transfer' || event.wantsReply;
    const body = encodeMessage(isAsk ? 'event' : 'awaited', event, {
      isStrict: false,
      mayCreate: true,
      headerBytes: headerBytesOf(undefined),
    });
    const { to, payload } = outgoing(NAMES, { from: APPLICATION, to: account }, body);
    const request = { text: `the ${event.type} ${event.id} of ${name}` };
    const onAnswer = checker.onRequest(event.type === 'referral' ? 'bank' : account);
    const reject = (): void => {
      this.#pending.delete(request);
      loop.gather(() => caller.end(to, number));
    };
    const resolve = (envelope: Envelope): void => {
      const reply = decodeMessage(envelope.payload);
      reject();
      if (reply?.kind === 'refused') {
        // A small limit of the backlog causes the refusals with the reason `full`.
        const { reason, error } = reply.event as Refusal;
        if (reason !== 'full')
          sim.violate('system.S51', `${request.text} failed: ${error.message}`);
        return;
      }
      if (event.type === 'transfer') checker.onAcknowledged(account, event.id);
      if (isAsk) onAnswer(reply?.event as Statement);
    };
    const call = {
      driver: to,
      to,
      payload: payload as Uint8Array,
      key: undefined,
      signal: undefined,
    };
    if (event.type === 'transfer') checker.onTransfer(this, event.id);
    this.#pending.add(request);
    const number = caller.start({ ...call, timeoutMs }, { resolve, reject });
  }

  read(account: Address): void {
    const request = { text: `a read of '${account}' on ${this.#parts.name}` };
    const onAnswer = this.#parts.checker.onRequest(account);
    const link = this.#parts.link();
    this.#pending.add(request);
    const cancel = link.ask(
      driverOf(NAMES, account),
      { type: 'read', name: account },
      {
        answer: (answer) => {
          this.#pending.delete(request);
          cancel();
          onAnswer(statementOf(accountIn((answer as { state?: Uint8Array }).state)));
        },
        fail: () => {},
      },
    );
  }
}
