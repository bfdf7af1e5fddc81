/**
 * The application of a simulated system, which sends requests and receives their replies. No
 * fault affects a request, because it enters its receiver's mailbox at once.
 */
import type { Outgoing } from '../../../actors/ports.js';
import {
  APPLICATION,
  outgoing,
  type SystemNames,
} from '../../services/system/messaging/addresses.js';
import { CALL_KINDS, encodeMessage } from '../../services/system/messaging/messages.js';
import type { ListedRequest } from '../../services/system/requests.js';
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
   * Sends a request now, to a receiver that must be up. The sender of a `send` is `application`,
   * and that of an `ask` is `application#NUMBER`. By default, each request has a new number.
   */
  request(
    request: Pick<ListedRequest, 'address' | 'event' | 'as' | 'mayCreate' | 'input'>,
    number = ++this.#requestCount,
  ): void {
    const { address, event, as = 'ask', mayCreate, input } = request;
    const { sim, coverage } = this.#run;
    const route = { from: APPLICATION, to: address };
    const body = encodeMessage(CALL_KINDS[as], event, { isStrict: false, mayCreate, input });
    const message: Outgoing = {
      ...outgoing(this.#names, route, body),
      rpc: 'request',
      correlation: number,
    };
    if (as !== 'create') coverage.noteEvent(event.type, []);
    narrateArrival(sim, sim.deliverNow(APPLICATION, message));
  }
}
