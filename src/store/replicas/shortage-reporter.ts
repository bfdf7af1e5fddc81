/**
 * Reports this server's shortage of memory or disk space to the groups in which it has a voter
 * (`actors/rsm/shortage.ts`), or to the other servers (`full-peers.ts`).
 * The simulator runs this class unchanged.
 */
import type { Outgoing } from '../../../actors/ports.js';
import {
  encodeShortageReport,
  REPORT_VALID_MICROS,
  type Shortage,
} from '../../../actors/rsm/shortage.js';
import type { EventLoop, Timer } from '../../runtime/support/event-loop.js';

export interface ShortageReporterHost {
  readonly loop: EventLoop;
  /** The addresses of those groups' voters, or of those servers. */
  receivers(): readonly string[];
  send(message: Pick<Outgoing, 'to' | 'kind' | 'payload'>): void;
}

/** Reports can be lost, and a replica that restarts forgets them. */
const REPEAT_MS = 500;

export class ShortageReporter {
  readonly #host: ShortageReporterHost;
  #shortage: Shortage | undefined;
  /** The end of a shortage is repeated until the last report of that shortage has expired. */
  #repeatUntilMs = 0;
  #timer: Timer | undefined;

  constructor(host: ShortageReporterHost) {
    this.#host = host;
  }

  /** Sends a report at once if the shortage differs from the previous one. */
  update(shortage: Shortage | undefined): void {
    const before = this.#shortage;
    if (shortage?.resource === before?.resource && shortage?.isSevere === before?.isSevere) return;
    this.#shortage = shortage;
    this.#repeatUntilMs = this.#host.loop.elapsedMs() + REPORT_VALID_MICROS / 1000;
    this.#report();
  }

  /** Replaces the reports of this server's previous process, which may have had a lower limit. */
  withdrawEarlier(): void {
    this.#report();
  }

  close(): void {
    this.#host.loop.cancel(this.#timer);
  }

  #report(): void {
    const { loop } = this.#host;
    const payload = encodeShortageReport(this.#shortage);
    for (const to of this.#host.receivers()) this.#host.send({ to, kind: 'rsmShortage', payload });
    loop.cancel(this.#timer);
    if (this.#shortage === undefined && loop.elapsedMs() >= this.#repeatUntilMs) return;
    this.#timer = loop.after(REPEAT_MS, () => this.#report());
  }
}
