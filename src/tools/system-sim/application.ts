/**
 * The application of a simulated system, which sends requests and receives their replies. Each
 * request is an `ask`. No fault affects it, because it enters its receiver's mailbox at once.
 */
import type { AnyEventObject } from 'xstate';
import type { Address, Outgoing } from '../../../actors/ports.js';
import {
  APPLICATION,
  outgoing,
  type SystemNames,
} from '../../services/system/messaging/addresses.js';
import { encodeMessage } from '../../services/system/messaging/messages.js';
import { simulatedNames } from './families.js';
import { narrateArrival } from './story.js';
import type { SystemRun } from './system-run.js';

export class Application {
  readonly #run: SystemRun;
  readonly #names: SystemNames;
  #requestCount = 0;

  /** `earlier` is the application before a deploy, whose requests may still get replies. */
  constructor(run: SystemRun, earlier?: Application) {
    if (earlier !== undefined) this.#requestCount = earlier.#requestCount;
    this.#run = run;
    this.#names = simulatedNames(run.system);
  }

  /**
   * Sends a request now, to a receiver that must be up. Its sender is `application#NUMBER`. By
   * default, each request has a new number. A number may also be used again.
   */
  request(
    { address, event }: { readonly address: Address; readonly event: AnyEventObject },
    number = ++this.#requestCount,
  ): void {
    const { sim, coverage } = this.#run;
    const route = { from: APPLICATION, to: address };
    const message: Outgoing = {
      ...outgoing(this.#names, route, encodeMessage('event', event)),
      rpc: 'request',
      correlation: number,
    };
    coverage.noteEvent(event.type, []);
    narrateArrival(sim, sim.deliverNow(APPLICATION, message));
  }
}
