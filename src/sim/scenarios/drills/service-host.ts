/** What is around a replica's service in a drill. It tells the ground what the service does. */
import type { LogCache } from '../../../../actors/log-cache.js';
import type { ActorPorts, RouterPort } from '../../../../actors/ports.js';
import type { LeaderWork } from '../../../../actors/rsm/leader-work.js';
import type { RsmHost } from '../../../../actors/rsm/rsm.js';
import { decodeAnswer } from '../../../../actors/rsm/wire.js';
import type { Ground } from './drill.js';
import { joined } from './probe.js';

/** Queries, commands and results in a few words. */
export function briefly(all: readonly (Uint8Array | undefined)[]): string {
  return all.map((it) => `${it?.[0]}/${it?.length}`).join();
}

export class ServiceHost implements RsmHost {
  readonly #ground: Ground;
  readonly sizes = { sizeBytes: 0, snapshotBytes: 0 };
  readonly log = this.sizes as unknown as LogCache;
  readonly snapshotBytes = () => this.sizes.snapshotBytes;
  readonly work?: LeaderWork;
  /** Ports whose completions are in the mailbox. */
  readonly completed: string[] = [];
  /** A snapshot is being written. */
  isWriting = false;
  /** What the leader's work says when it is asked. */
  isPressing = false;
  entries: readonly Uint8Array[] = [];
  wake: () => void = () => {};

  readonly ports: Pick<ActorPorts, 'logger' | 'timers'> = {
    logger: { log: (level) => this.#ground.did(level) },
    timers: { set: (...timer) => this.#ground.did('sets', ...timer), cancel: () => {} },
  };

  readonly router: RouterPort = {
    send: ({ to, correlation, payload }) => {
      const answer = decodeAnswer(joined(payload));
      const said = answer.status === 'done' ? briefly(answer.results) : answer.leader;
      this.#ground.did('tells', to, correlation, answer.status, said);
      if (!(payload instanceof Uint8Array)) this.#ground.did('spares a copy');
    },
  };

  constructor(ground: Ground) {
    this.#ground = ground;
    if (ground.oneIn(3)) return;
    this.work = {
      begin: (_incarnation, _router, wake) => {
        this.wake = wake;
      },
      elected: () => ground.did('work: elected'),
      arrived: () => ground.did('work: arrived'),
      resigned: () => ground.did('work: resigned'),
      settled: () => ground.did('work: settled'),
      take: (input) => input.type === 'noReply',
      isPressing: () => this.isPressing,
      drive: (now) => {
        ground.did('work: driven', now);
        return this.entries;
      },
    };
  }

  complete(port: string): void {
    this.#ground.did('completes', port);
    this.completed.push(port);
  }

  snapshot(index: number): boolean {
    this.#ground.did('takes a snapshot', index);
    return !this.isWriting;
  }
}
