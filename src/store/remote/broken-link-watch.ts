/**
 * Finds the groups whose leader this server cannot reach although a peer can, so that its remote
 * clients use another server.
 *
 * A silent server alone is no reason to move: it has usually failed, and its groups soon elect new
 * leaders. At each tick of the silence, this server therefore probes the silent server's replicas,
 * and asks its peers to probe them too. A group is unserved if its leader has answered a peer, and
 * has not answered this server by the next tick. A failed leader answers no server.
 *
 * Detection takes up to 1.05 s, or 1.4 s if only the connections from the leader's server fail. It
 * needs one peer that reaches both servers.
 */
import { CLIENTS } from '../../../actors/client-address.js';
import { bytesOf } from '../../../actors/codec/byte-strings.js';
import type { Address } from '../../../actors/ports.js';
import { answerIn } from '../../../actors/rsm/wire.js';
import { TICK_MS } from '../../runtime/gateway/watch.js';
import { serverAddress } from '../../runtime/router/server-address.js';
import type { EventLoop } from '../../runtime/support/event-loop.js';
import { SUSPICION_MS, serverOf } from './quorum-watch.js';
import type { RelayEndpoint, RelayStore } from './relay-store.js';

/**
 * The relays exchange notifications with these receivers. No client has such an address. The
 * ticket is the time of the request on the asking server, and replicas.
 */
export const PROBE_REQUEST = 'probe-leader';
export const LEADER_CONFIRMED = 'leader-confirmed';
/** A probe's timeout, and how long after the request a peer's confirmation counts. */
const PROBE_MS = 4 * TICK_MS;
/** A read without queries. Only a leader that a majority confirms executes it. */
const NO_QUERIES = new Uint8Array(0);

/** The times at which the latest successful probes of a replica were started. */
interface ProbeResults {
  /** The replica has replied to this server, as a leader or not. */
  answeredMs: number;
  /** The replica has proved to a peer that it is the leader. */
  confirmedMs: number;
  /** The replica counts as an unreachable leader until this time. Each tick renews it. */
  unreachableUntilMs: number;
}

export class BrokenLinkWatch {
  readonly #replicas: RelayStore['replicas'];
  readonly #endpoint: RelayEndpoint;
  readonly #loop: EventLoop;
  /** By replica. A replica is forgotten when it stops being a voter. */
  readonly #results = new Map<Address, ProbeResults>();

  constructor(replicas: RelayStore['replicas'], endpoint: RelayEndpoint, loop: EventLoop) {
    this.#replicas = replicas;
    this.#endpoint = endpoint;
    this.#loop = loop;
  }

  /** All replicas of the groups whose leader only other servers reach. */
  get unservedNodes(): readonly string[] {
    const { voters, addressOf } = this.#replicas.layout;
    const nowMs = this.#loop.elapsedMs();
    const isUnreachable = (node: string): boolean =>
      nowMs < (this.#results.get(addressOf(node))?.unreachableUntilMs ?? -Infinity);
    return voters.filter((nodes) => nodes.some(isUnreachable)).flat();
  }

  /** Call this for each `suspect` notice. A notice about a single actor has no effect. */
  suspect(server: Address): void {
    const voters = this.#voters;
    const nodes = voters.filter((it) => serverOf(it) === server);
    if (nodes.length === 0) return;
    const nowMs = Math.floor(this.#loop.elapsedMs());
    const peers = [...this.#replicas.system.servers.peerNames].map(serverAddress);
    for (const node of this.#results.keys()) if (!voters.includes(node)) this.#results.delete(node);
    for (const node of nodes) this.#check(node, nowMs);
    for (const peer of peers) {
      if (peer !== server) this.#send(CLIENTS + peer, [PROBE_REQUEST, nowMs, ...nodes].join(' '));
    }
  }

  /** Handles a notification from another relay. Returns false if it is not for this watch. */
  receive(from: Address, receiver: string, ticket: string): boolean {
    if (receiver !== PROBE_REQUEST && receiver !== LEADER_CONFIRMED) return false;
    const [askedMs, ...nodes] = ticket.split(' ');
    for (const node of this.#voters.filter((it) => nodes.includes(it))) {
      const results = this.#results.get(node);
      if (receiver === PROBE_REQUEST) {
        this.#probe(node, (reply) => {
          const isLeader = answerIn(reply)?.status === 'done';
          if (isLeader) this.#send(from, `${LEADER_CONFIRMED} ${askedMs} ${node}`);
        });
      } else if (results !== undefined && Number(askedMs) > results.confirmedMs) {
        results.confirmedMs = Number(askedMs);
      }
    }
    return true;
  }

  get #voters(): readonly Address[] {
    const { voters, addressOf } = this.#replicas.layout;
    return voters.flat().map(addressOf);
  }

  /** Evaluates the probes of the earlier ticks, and starts this server's next one. */
  #check(node: Address, nowMs: number): void {
    const results = this.#results.get(node) ?? {
      answeredMs: -Infinity,
      confirmedMs: -Infinity,
      unreachableUntilMs: -Infinity,
    };
    this.#results.set(node, results);
    const isUnreachable = results.confirmedMs > Math.max(results.answeredMs, nowMs - PROBE_MS);
    results.unreachableUntilMs = isUnreachable ? nowMs + SUSPICION_MS : -Infinity;
    this.#probe(node, () => {
      results.answeredMs = Math.max(results.answeredMs, nowMs);
    });
  }

  #probe(to: Address, answered: (reply: Uint8Array) => void): void {
    if (this.#replicas.isDead(to)) return;
    this.#endpoint.call(
      { to, kind: 'rsmRead', payload: NO_QUERIES, timeoutMs: PROBE_MS },
      { resolve: ({ payload }) => answered(payload), reject: () => {} },
    );
  }

  #send(to: Address, text: string): void {
    this.#endpoint.send({ to, kind: 'lockWake', payload: bytesOf(text) });
  }
}
