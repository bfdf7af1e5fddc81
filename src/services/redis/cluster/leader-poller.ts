/**
 * Keeps `LeaderPorts` up to date by polling the local replicas and the other servers. It polls
 * after an election or another change, and for as long as a leader or a server is missing.
 */
import {
  decode,
  encode,
  remaining,
  type Schema,
  struct,
  text,
  u32,
} from '../../../../actors/codec/schema.js';
import type { Address, Envelope } from '../../../../actors/ports.js';
import type { Status } from '../../../../actors/raft/clients.js';
import type { ShardConfiguration } from '../../../../machines/shards/configuration.js';
import type { Endpoint } from '../../../runtime/host/endpoint.js';
import { splitAddress } from '../../../runtime/router/server-address.js';
import { OnDemandCheck } from '../../../runtime/support/on-demand.js';
import type { PortAddress } from './announced.js';
import type { LeaderPorts, LeaderReport } from './leader-ports.js';

const ANSWER_MS_MAX = 1_000;
const POLL_MS = 100;
/** The number of polls after a change. A stopping server accepts clients a little longer. */
const POLLS_AFTER_CHANGE = 20;
const NOTHING = new Uint8Array();

const REPORT: Schema<LeaderReport> = struct({
  address: struct({ host: text, port: u32 }),
  claims: remaining(struct({ gid: u32, term: u32, server: text })),
});

export interface LeaderPollerOptions {
  readonly endpoint: Pick<Endpoint, 'name' | 'request' | 'reply'>;
  /** See `EndpointContext.servers`. */
  readonly servers: () => readonly Address[];
  readonly status: (node: string) => Promise<Status | null>;
  readonly configuration: () => ShardConfiguration | undefined;
  /** This server's advertised address. Undefined while it does not accept clients. */
  readonly address: () => PortAddress | undefined;
}

export class LeaderPoller {
  readonly #ports: LeaderPorts;
  readonly #options: LeaderPollerOptions;
  /**
   * The servers with a poll in flight. Each server has at most one, so that the timeout of an old
   * poll cannot override the answer to a newer one.
   */
  readonly #asked = new Set<Address>();
  readonly #poll = new OnDemandCheck(POLL_MS, () => this.#pollAgain());
  #pollsLeft = 0;

  constructor(ports: LeaderPorts, options: LeaderPollerOptions) {
    this.#ports = ports;
    this.#options = options;
  }

  /** Starts polling, because a leader, a server or the configuration may have changed. */
  changed(): void {
    this.#pollsLeft = POLLS_AFTER_CHANGE;
    this.#poll.request();
  }

  close(): void {
    this.#poll.close();
  }

  #pollAgain(): boolean {
    const { configuration, servers } = this.#options;
    const gids = configuration()?.groups.map(({ gid }) => gid);
    // A server that does not answer must not delay the polls of the others.
    void this.gather();
    if (gids === undefined || !this.#ports.knowsAll(servers(), gids)) return true;
    return --this.#pollsLeft > 0;
  }

  /** Polls each local replica and each other server once. Never rejects. */
  async gather(): Promise<void> {
    const groups = this.#options.configuration()?.groups;
    if (groups === undefined) return;
    const { own } = this.#ports;
    const servers = this.#options.servers();
    const gids = groups.map(({ gid }) => gid);
    this.#ports.keep(servers, gids);
    const looks = groups.flatMap(({ gid, servers: nodes }) => {
      const here = nodes.filter((node) => (splitAddress(node)?.server ?? own) === own);
      return here.map(async (node) => {
        const status = await this.#options.status(node);
        if (status?.isLeader) this.#ports.claim({ gid, term: status.currentTerm, server: own });
      });
    });
    await Promise.all([...looks, ...servers.map((server) => this.#ask(server, gids))]);
  }

  /** A remote replica is reported dead only when its whole server is unreachable. */
  nodeDied(node: Address): void {
    this.#ports.lose(splitAddress(node)?.server ?? '');
    this.changed();
  }

  /** Answers a poll from another server. Returns false for any other message. */
  take(envelope: Envelope): boolean {
    if (envelope.kind !== 'portLeaders') return false;
    const address = this.#options.address();
    const { claims } = this.#ports;
    const payload = address === undefined ? NOTHING : encode(REPORT, { address, claims });
    this.#options.endpoint.reply(envelope, { kind: 'portLeadersResult', payload });
    return true;
  }

  async #ask(server: Address, gids: readonly number[]): Promise<void> {
    if (this.#asked.has(server)) return;
    this.#asked.add(server);
    const { endpoint } = this.#options;
    const request = { to: endpoint.name + server, kind: 'portLeaders', payload: NOTHING } as const;
    try {
      const { payload } = await endpoint.request({ ...request, timeoutMs: ANSWER_MS_MAX });
      const { address, claims } = decode(REPORT, payload);
      this.#ports.hear(server, { address, claims: claims.filter(({ gid }) => gids.includes(gid)) });
    } catch {
      // The server timed out, or sent an empty answer because it does not accept clients.
      this.#ports.lose(server);
    }
    this.#asked.delete(server);
  }
}
