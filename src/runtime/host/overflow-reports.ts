/**
 * Reports the messages that one thread drops at a limit. The first drop is reported at once,
 * because the thread may then hang or be killed. Further drops are summed, with one report per
 * interval for each receiver and limit.
 */
import type { Address, Micros } from '../../../actors/ports.js';
import {
  type DroppedMessage,
  describeOverflow,
  isReported,
  type OverflowLimit,
  type OverflowListener,
} from '../router/overflow.js';
import { splitAddress } from '../router/server-address.js';
import { clearTimeout, setTimeout } from '../support/timers.js';
import { type LogLine, OVERFLOW_EVENT } from './control-protocol.js';

const REPORT_INTERVAL_MS = 5_000;

interface Overflow {
  readonly receiver: Address;
  readonly limit: OverflowLimit;
  readonly last: DroppedMessage;
  /** The drops since the last report. */
  readonly count: number;
}

export class OverflowReports {
  readonly #now: () => Micros;
  readonly #onLog: (line: LogLine) => void;
  readonly #recent = new Map<string, Overflow>();
  #timer: NodeJS.Timeout | undefined;

  constructor(now: () => Micros, onLog: (line: LogLine) => void) {
    this.#now = now;
    this.#onLog = onLog;
  }

  readonly add: OverflowListener = (limit, message) => {
    if (!isReported(message)) return;
    const { from, to, kind } = message;
    // The number of remote names has no limit, so a server counts as one receiver.
    const receiver = limit === 'mailbox' ? to : (splitAddress(to)?.server ?? to);
    const key = `${limit} ${receiver}`;
    const earlier = this.#recent.get(key);
    const overflow = {
      receiver,
      limit,
      last: { from, to, kind },
      count: 1 + (earlier?.count ?? 0),
    };
    if (earlier === undefined) this.#report(key, overflow);
    else this.#recent.set(key, overflow);
  };

  /** Ends the interval, and reports its drops. The thread also calls this before it exits. */
  flush(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const [key, overflow] of this.#recent) {
      if (overflow.count === 0) this.#recent.delete(key);
      else this.#report(key, overflow);
    }
  }

  #report(key: string, overflow: Overflow): void {
    const { receiver, limit, last, count } = overflow;
    this.#recent.set(key, { ...overflow, count: 0 });
    this.#timer ??= setTimeout(() => this.flush(), REPORT_INTERVAL_MS).unref();
    this.#onLog({
      type: 'log',
      event: OVERFLOW_EVENT,
      actor: receiver,
      at: this.#now(),
      level: 'warn',
      message: describeOverflow(limit, last, count),
      fields: { limit, count, from: last.from, to: last.to },
    });
  }
}
