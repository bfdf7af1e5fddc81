/**
 * Tracks which other servers are short of disk space, and which shards they store. This server then
 * refuses a write to such a shard before it enters a log. The leader would refuse the write too
 * (`actors/rsm/shortage.ts`), but only after replicating an entry to the full disk.
 */
import type { Envelope } from '../../../actors/ports.js';
import { REPORT_VALID_MICROS, SHORTAGES } from '../../../actors/rsm/shortage.js';
import type { GroupId } from '../../../machines/shards/configuration.js';
import type { EventLoop, Timer } from '../../runtime/support/event-loop.js';
import type { FullDisk, FullDisks } from '../replicas/shortage.js';

export interface FullPeersHost {
  readonly loop: Pick<EventLoop, 'after' | 'cancel'>;
  /** The group of each shard. Empty until this server has a configuration. */
  owners(): readonly GroupId[];
  hasVoter(gid: GroupId, server: string): boolean;
  onChange(disks: FullDisks): void;
}

export class FullPeers {
  readonly #host: FullPeersHost;
  readonly #reports = new Map<string, { readonly disk: FullDisk; readonly expiry: Timer }>();
  #isClosed = false;

  constructor(host: FullPeersHost) {
    this.#host = host;
  }

  /** Handles a `ShortageReporter`'s report. Reports repeat, so the result follows shard moves. */
  receive({ from, payload: [index = -1] }: Pick<Envelope, 'from' | 'payload'>): void {
    const [, server] = from.split('@');
    if (server === undefined || this.#isClosed) return;
    const { loop } = this.#host;
    const shortage = SHORTAGES[index];
    loop.cancel(this.#reports.get(server)?.expiry);
    if (shortage?.resource === 'disk') {
      const expiry = loop.after(REPORT_VALID_MICROS / 1000, () => this.#forget(server));
      this.#reports.set(server, { disk: { server, isSevere: shortage.isSevere }, expiry });
      this.#publish();
    } else this.#forget(server);
  }

  close(): void {
    this.#isClosed = true;
    for (const { expiry } of this.#reports.values()) this.#host.loop.cancel(expiry);
  }

  #forget(server: string): void {
    if (this.#reports.delete(server)) this.#publish();
  }

  #publish(): void {
    const host = this.#host;
    const disks = [...this.#reports.values()].map(({ disk }) => disk);
    disks.sort((a, b) => Number(b.isSevere) - Number(a.isSevere));
    const owners = disks.length === 0 ? [] : host.owners();
    const worstOf = (gid: GroupId) => disks.find(({ server }) => host.hasVoter(gid, server));
    const byGroup = new Map([...new Set(owners)].map((gid) => [gid, worstOf(gid)]));
    host.onChange(owners.map((gid) => byGroup.get(gid)));
  }
}
