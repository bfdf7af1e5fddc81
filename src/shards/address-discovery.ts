/**
 * Finds members that have moved to another address. The layout records each member's address, but
 * the controller can record a new one only after the members have reconnected.
 *
 * While a member is unreachable, this server asks every address that it knows for the identity of
 * the server there. The question includes this server's own address, so a peer that still has the
 * old one learns where to look. Nothing here is stored: after a restart, the search runs again.
 */
import type { StoreServer } from '../../machines/topology/layout.js';
import { isLoopback, parsePlace } from '../gateway/place.js';
import { askPlace } from '../gateway/questions.js';
import { SocketTransport } from '../gateway/socket-transport.js';
import { clearTimeout, setTimeout } from '../support/timers.js';
import type { Servers } from '../system/servers.js';
import type { ClusterMember } from './cluster-member.js';

/** The type of the question. Release 0.1.0 answers it without a disk identity. */
export const LOCATE = 'locate';
/** Members that have not moved usually connect before the first search. */
const FIRST_SEARCH_MS = 250;
const SEARCH_MS = 1_000;
const QUESTION_MS = 2_000;

type Message = Readonly<Record<string, unknown>>;

export interface DiscoveryOptions {
  readonly member: ClusterMember;
  readonly gateway: Servers;
  /** All members, with their addresses in the layout. */
  readonly servers: () => readonly StoreServer[];
  readonly isReachable: (server: string) => boolean;
  readonly onMoved: (server: string, place: string) => void;
}

export class AddressDiscovery {
  readonly #options: DiscoveryOptions;
  /** The addresses that this server dials instead of those in the layout. */
  readonly #found = new Map<string, string>();
  /** The addresses that unreachable members have claimed. The next search verifies them. */
  readonly #claimed = new Map<string, string>();
  #timer: NodeJS.Timeout;
  #isClosed = false;

  constructor(options: DiscoveryOptions) {
    this.#options = options;
    this.#timer = setTimeout(() => void this.#search(), FIRST_SEARCH_MS);
  }

  /** The current address of a member, which may be this server. */
  placeOf({ name, place }: Pick<StoreServer, 'name' | 'place'>): string {
    const { member } = this.#options;
    return name === member.name ? member.place : (this.#found.get(name) ?? place);
  }

  /** Call when the layout moves or removes a member. Returns the address found for it, if any. */
  forget(server: string): string | undefined {
    const place = this.#found.get(server);
    this.#found.delete(server);
    return place;
  }

  /** Answers another server's search, with the addresses of the members connected to this one. */
  answer(question: Message): object {
    const { cluster, name, place } = question;
    const isMissing = this.#missing().some((it) => it.name === name);
    if (cluster === this.#options.member.cluster && isMissing && typeof place === 'string') {
      this.#claimed.set(name as string, place);
    }
    const { servers, isReachable } = this.#options;
    const connected = servers().filter((it) => isReachable(it.name));
    const places = Object.fromEntries(connected.map((it) => [it.name, this.placeOf(it)]));
    return { ...this.#identity(), connected: places };
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  #identity(): object {
    const { cluster, name, place } = this.#options.member;
    return { type: LOCATE, cluster, name, place, identity: this.#options.gateway.diskIdentity };
  }

  #missing(): readonly StoreServer[] {
    const { servers, isReachable } = this.#options;
    return servers().filter(({ name }) => !isReachable(name));
  }

  async #search(): Promise<void> {
    const asked = this.#candidates().map(async (place) => [place, await this.#ask(place)] as const);
    this.#claimed.clear();
    const replies = new Map(await Promise.all(asked));
    if (this.#isClosed) return;
    for (const server of this.#missing()) this.#follow(server, replies);
    this.#timer = setTimeout(() => void this.#search(), SEARCH_MS);
  }

  /** The addresses at which an unreachable member may be, and those of the other members. */
  #candidates(): readonly string[] {
    if (this.#missing().length === 0) return [];
    const { member, servers } = this.#options;
    const ofMembers = servers().flatMap((it) => [this.placeOf(it), it.place]);
    const all = new Set([...ofMembers, ...this.#claimed.values(), ...member.join]);
    all.delete(member.place);
    return [...all];
  }

  /** Resolves with undefined unless a member of this cluster answers. */
  async #ask(text: string): Promise<Message | undefined> {
    const { cluster, certificates } = this.#options.member;
    try {
      const place = parsePlace(text);
      if (certificates === undefined && !isLoopback(place.host)) return undefined;
      const transport = new SocketTransport(certificates);
      const reply = await askPlace(transport, place, this.#identity(), QUESTION_MS);
      return reply['cluster'] === cluster ? reply : undefined;
    } catch {
      // The gateway already reports why the member is unreachable.
      return undefined;
    }
  }

  /** Points the gateway at the address where a member has answered. */
  #follow(server: StoreServer, replies: ReadonlyMap<string, Message | undefined>): void {
    const { member, gateway, onMoved } = this.#options;
    const { name } = server;
    const current = this.placeOf(server);
    // This server does not ask itself. It may have taken over the member's address.
    if (!replies.has(current) && current !== member.place) return;
    // A member has not moved if it still answers at its address, or if another member is connected
    // to it there. Any other claimant is a copy, and following it would let one replica vote twice.
    if (replies.get(current)?.['name'] === name) return;
    const connections = [...replies.values()].map((it) => it?.['connected'] as Message | undefined);
    if (connections.some((it) => it?.[name] === current)) return;
    const matches = [...replies].filter(([, it]) => {
      return it?.['name'] === name && gateway.acceptsDisk(name, it['identity']);
    });
    const [place] = matches.find(([at, it]) => it?.['place'] === at) ?? matches[0] ?? [];
    if (place === undefined) return;
    this.#found.set(name, place);
    gateway.add(name, place);
    onMoved(name, place);
  }
}
