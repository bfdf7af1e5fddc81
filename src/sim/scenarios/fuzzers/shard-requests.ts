/**
 * Checks a sharded client's guarantees to its callers. Each request completes once, reports
 * correctly whether it may have been executed, has at most one copy in flight, and keeps its
 * sequence number in its shard's session.
 */
import type { Request, RequestKind } from '../../../../actors/rsm/requests.js';
import { decodeGroupCommand, decodeGroupQuery } from '../../../../actors/shards/group-commands.js';
import { type Ground, SECOND, sumOf } from './fuzzer.js';
import { idOf, type Unpacked, unpack } from './requests.js';

export const TTL = 20 * SECOND;

export interface Asked {
  readonly request: Request;
  readonly shard: number;
  readonly kind: RequestKind;
  isOut: boolean;
  wasSent: boolean;
  isInDoubt: boolean;
  number?: readonly [session: number, sequence: number];
}

/** What a message has for one shard. */
export interface SentPart extends Unpacked {
  readonly shard: number;
  readonly ids: readonly number[];
  readonly sizeBytes: number;
}

interface Session {
  readonly id: number;
  next: number;
  usedAt: number;
}

export function partsOf(isRead: boolean, payload: Uint8Array): readonly SentPart[] {
  return unpack(isRead, payload).parts.map((bytes) => {
    const it = isRead ? decodeGroupQuery(bytes) : decodeGroupCommand(bytes);
    if (it.type !== 'ask' && it.type !== 'operate') throw new Error(`a client sends ${it.type}`);
    const batch = unpack(isRead, it.type === 'ask' ? it.queries : it.entry);
    return { ...batch, shard: it.shard, ids: batch.parts.map(idOf), sizeBytes: bytes.length };
  });
}

export function bytesOf(parts: readonly SentPart[]): number {
  return sumOf(parts.map(({ sizeBytes }) => sizeBytes));
}

export class ShardRequests {
  readonly #ground: Ground;
  /** Those that have not ended, by their numbers. */
  readonly open = new Map<number, Asked>();
  /** By shard. */
  readonly #sessions = new Map<number, Session>();
  /** Shards for which it asks for a session, and whether that question is on its way. */
  readonly openings = new Map<number, boolean>();
  #sessionCount = 0;
  /** Shards that it has sent something for. */
  readonly #used = new Set<number>();

  constructor(ground: Ground) {
    this.#ground = ground;
  }

  end(id: number, what: string | number, isInDoubt: boolean): void {
    if (this.open.delete(id)) this.#ground.owes(id, what, isInDoubt);
  }

  /** Somebody waits for it. */
  isLive({ opens, ids }: SentPart): boolean {
    return opens || ids.some((id) => this.open.has(id));
  }

  /** The client may have something for that shard, if only what was given up. */
  mayKeep(shard: number): boolean {
    return this.#used.has(shard) || [...this.open.values()].some((it) => it.shard === shard);
  }

  /** What could be sent, and is not on its way. */
  get waiting(): readonly { readonly shard: number; readonly isRead: boolean }[] {
    const requests = [...this.open.values()].filter(({ isOut, wasSent, kind, shard }) => {
      return !isOut && (wasSent || kind !== 'once' || !this.openings.has(shard));
    });
    return [
      ...requests.map(({ shard, kind }) => ({ shard, isRead: kind === 'read' })),
      ...[...this.openings].flatMap(([shard, isOut]) => (isOut ? [] : { shard, isRead: false })),
    ];
  }

  sent(part: SentPart, isRead: boolean, now: number): void {
    const ground = this.#ground;
    const { shard, opens, ids } = part;
    this.#used.add(shard);
    const known = this.#sessions.get(shard);
    const session = known && now - known.usedAt <= TTL / 2 ? known : undefined;
    if (opens) {
      ground.expect(!session && this.openings.get(shard) !== true, 'a session is needed');
      this.#sessions.delete(shard);
      this.openings.set(shard, true);
    } else ground.expect(ids.length > 0, 'each part asks something');
    for (const [at, id] of ids.entries()) {
      const asked = this.open.get(id) as Asked;
      ground.expect(asked?.shard === shard && !asked.isOut, 'a request is open, and out once');
      ground.same(isRead, asked.kind === 'read', 'that it is sent as a query');
      if (asked.kind === 'once' && !asked.wasSent) {
        ground.expect(session !== undefined, 'a command begins in a session that will last');
        if (session) asked.number = [session.id, session.next++];
      }
      asked.isOut = true;
      asked.wasSent = true;
      const none = [0, isRead ? undefined : 0];
      ground.same([part.session, part.sequences[at]], asked.number ?? none, 'its number');
    }
    const own = [...this.open.values()].find(({ number }) => number?.[0] === part.session);
    ground.same(part.first, own?.number?.[1] ?? 0, 'the first number it waits for');
  }

  /** It may have been executed. */
  doubt({ ids }: SentPart): void {
    for (const asked of ids.flatMap((id) => this.open.get(id) ?? [])) asked.isInDoubt = true;
  }

  /** It is to be sent again. Nobody tells plain copies apart, and the network may make some. */
  back(part: SentPart): void {
    if (part.opens) this.openings.set(part.shard, false);
    for (const asked of part.ids.flatMap((id) => this.open.get(id) ?? [])) {
      asked.isOut = false;
      asked.isInDoubt ||= asked.kind === 'plain';
    }
  }

  /** Returns the session's number. */
  opened(shard: number, usedAt: number): number {
    this.openings.delete(shard);
    this.#sessions.set(shard, { id: ++this.#sessionCount, next: 1, usedAt });
    return this.#sessionCount;
  }

  used({ shard, session: id }: SentPart, sentAt: number): void {
    const session = this.#sessions.get(shard);
    if (session?.id === id) session.usedAt = Math.max(session.usedAt, sentAt);
  }

  expired({ shard, session, ids }: SentPart): void {
    if (this.#sessions.get(shard)?.id === session) this.#sessions.delete(shard);
    for (const id of ids) this.end(id, 'expired', true);
  }
}
