/**
 * Fuzzes the client of a replica group by playing its replicas. Each request must complete once and
 * report correctly whether it may have been executed. Until then it is in flight exactly once, or
 * is waiting for a valid reason.
 */
import { RsmClient } from '../../../../actors/rsm/client.js';
import type { Request, RequestKind } from '../../../../actors/rsm/requests.js';
import {
  encodeRefused,
  encodeResults,
  encodeSession,
  qualifiedBySender,
} from '../../../../actors/rsm/wire.js';
import { type Fuzzer, type Ground, type Move, SECOND, sumOf } from './fuzzer.js';
import { idOf, numbered, type Unpacked, unpack, wordsOf } from './requests.js';
import { PAUSES, RouteRules } from './route-rules.js';

const NODES = ['a', 'b@x', 'c@y', 'd'];
const TTL = 20 * SECOND;
const BATCH_BYTES = 1024 * 1024;
const COMMAND_BYTES = 15 * BATCH_BYTES;
const LARGE_BYTES = [BATCH_BYTES / 2, BATCH_BYTES / 2, BATCH_BYTES + 1, BATCH_BYTES + 2];
const BATCH_COUNT = 4096;
const WINDOW = 32_768;

interface Asked {
  readonly request: Request;
  /** Copies on the network. */
  out: number;
  isFlushed: boolean;
  isInDoubt: boolean;
  number?: readonly [session: number, sequence: number];
}

interface Sent extends Unpacked {
  readonly attempt: number;
  readonly to: string;
  readonly at: number;
  readonly ids: readonly number[];
}

export class ClientFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #route: RouteRules;
  readonly #client: RsmClient;
  /** Those that have not ended, by their numbers. */
  readonly #asked = new Map<number, Asked>();
  readonly #network: Sent[] = [];
  #ended: Sent | undefined;
  #session: { readonly id: number; next: number; usedAt: number } | undefined;
  #isOpening = false;
  /** Since it last had a session to send such commands with. */
  #hasAskedOnce = false;
  #isFlushWanted = false;
  #isAsking = false;
  #isClosed = false;
  /** Whom it asked before this move: what has waited for a pause may still go there. */
  #formerTarget = '';
  #now = 0;
  #count = 0;

  readonly moves: readonly Move[] = [
    [20, () => this.#ask(this.#ground.oneOf('once', 'once', 'plain', 'read'))],
    [20, () => this.#flush()],
    [15, () => this.#end((sent) => this.#answer(sent))],
    [12, () => this.#end((sent) => this.#refuse(sent))],
    [8, () => this.#end((sent) => this.#lose(sent))],
    [8, () => this.#endPause()],
    [4, () => this.#giveUp()],
    [2, () => this.#repeat()],
    [2, () => this.#move()],
    [4, () => this.#pass()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    this.#route = new RouteRules(ground);
    this.#route.moved(this.#drawNodes());
    this.#client = new (ground.part(RsmClient))(
      { nodes: this.#route.nodes, ...PAUSES, sessionTtlMicros: TTL },
      {
        now: () => this.#now,
        request: (to, kind, attempt, payload) => {
          const batch = unpack(kind === 'rsmRead', payload);
          this.#sent({ ...batch, to, attempt, at: this.#now, ids: batch.parts.map(idOf) });
        },
        pause: (delay) => ground.did('pauses', delay),
        wantFlush: () => {
          ground.expect(!this.#isFlushWanted, 'it asks for one flush at a time');
          ground.expect(this.#isAsking || this.#hasAskedOnce, 'a flush has something to send');
          this.#isFlushWanted = true;
        },
      },
    );
  }

  check(): void {
    const ground = this.#ground;
    const { isPausing, target } = this.#route;
    this.#formerTarget = '';
    ground.same(this.#client.target, target, 'whom it asks');
    const { out, backlog } = this.#client.state.context;
    ground.same(out.length + backlog.length, this.#client.openCount, 'the count of batches');
    const live = this.#network.filter((it) => this.#isLive(it));
    ground.same(out.length, live.length, 'the count of batches that are out');
    const isOpenOut = live.some(({ opens }) => opens);
    ground.expect(!this.#isOpening || isOpenOut || isPausing, 'it asks for a session');
    const mustWait = this.#isOpening || this.#room === 0;
    for (const { request, out, isFlushed } of this.#asked.values()) {
      const mayWait = this.#isFlushWanted || (request.kind === 'once' && mustWait);
      ground.expect(isFlushed ? out === 1 || isPausing : mayWait, 'each request is on its way');
    }
  }

  finish(): void {
    if (this.#ground.oneIn(6)) this.#flood();
    for (const [id, { isFlushed }] of this.#asked) this.#owe(id, 'closed', isFlushed);
    this.#isClosed = true;
    this.#client.close();
    this.#ask('once');
    this.#client.flush();
    this.#client.pauseOver();
    for (const { attempt } of this.#network) this.#client.noReply(attempt);
    this.#ground.same(this.#client.openCount, 0, 'what is open in the end');
    this.#hearOfServers();
  }

  /** A leader that is named without a server is on the speaker's. */
  #hearOfServers(): void {
    const ground = this.#ground;
    const [speaker, named] = [ground.oneOf('', '@s'), ground.oneOf('', '@t')];
    const heard = qualifiedBySender(`a${speaker}`, `b${named}`);
    ground.same(heard, `b${named || speaker}`, 'the leader that it has heard of');
    ground.same(qualifiedBySender(`a${speaker}`, null), null, 'a leader that nobody knows');
  }

  /** More than a batch takes, or a session's window. */
  #flood(): void {
    const ground = this.#ground;
    const kind = ground.oneOf('once', 'once', 'read');
    const count = ground.oneIn(12) ? WINDOW + 2 : ground.oneOf(0, 0, 0, BATCH_COUNT + 1);
    for (let left = count; left > 0; left--) this.#ask(kind);
    ground.some(4, () => this.#ask(kind, ground.oneOf(...LARGE_BYTES)));
    if (ground.oneIn(12)) this.#ask(kind, COMMAND_BYTES + ground.oneOf(0, 1, 1, 1));
    this.#endPause();
    while (this.#asked.size > 0) {
      this.#flush();
      if (ground.oneIn(3)) this.#giveUp();
      else this.#end((sent) => this.#answer(sent));
      this.check();
    }
  }

  #pass(): void {
    this.#now += this.#ground.oneOf(1, 5, 5, 10) * SECOND;
  }

  #drawNodes(): readonly string[] {
    return this.#ground.random.shuffle(NODES).slice(this.#ground.random.below(NODES.length));
  }

  #move(): void {
    if (!this.#ground.oneIn(3)) this.#route.moved(this.#drawNodes());
    this.#client.moveTo([...this.#route.nodes]);
  }

  #endPause(): void {
    this.#route.isPausing = false;
    this.#client.pauseOver();
  }

  #ask(kind: RequestKind, sizeBytes = 4): void {
    const id = ++this.#count;
    this.#hasAskedOnce ||= kind === 'once';
    this.#isAsking = true;
    const request = this.#client.ask(kind, numbered(id, sizeBytes), (outcome) => {
      this.#ground.did(id, wordsOf(outcome));
    });
    this.#isAsking = false;
    this.#asked.set(id, { request, out: 0, isFlushed: false, isInDoubt: false });
    if (this.#isClosed) this.#owe(id, 'closed', false);
    else if (sizeBytes > COMMAND_BYTES) this.#owe(id, 'tooLarge', false);
  }

  #owe(id: number, what: string | number, isInDoubt: boolean): void {
    if (this.#asked.delete(id)) this.#ground.owes(id, what, isInDoubt);
  }

  #giveUp(): void {
    const [id, asked] = this.#ground.takeOne([...this.#asked]) ?? [];
    if (id === undefined || asked === undefined) return;
    this.#owe(id, 'timeout', asked.isFlushed);
    for (const _ of ['once', 'again']) this.#client.giveUp(asked.request);
  }

  /** The lowest number of that session for which somebody waits. */
  #firstOf(session: number): number | undefined {
    for (const { number } of this.#asked.values()) if (number?.[0] === session) return number[1];
    return undefined;
  }

  get #room(): number | undefined {
    const session = this.#session;
    return session && WINDOW - session.next + (this.#firstOf(session.id) ?? session.next);
  }

  #flush(): void {
    if (!this.#isFlushWanted) return;
    this.#isFlushWanted = false;
    const waiting = [...this.#asked.values()].filter(({ isFlushed }) => !isFlushed);
    const once = waiting.filter(({ request }) => request.kind === 'once');
    if (once.length > 0 && this.#isSessionSpent) this.#openSession();
    for (const it of waiting) it.isFlushed = it.request.kind !== 'once';
    for (const it of once.slice(0, this.#room ?? 0)) {
      it.isFlushed = true;
      if (this.#session) it.number = [this.#session.id, this.#session.next++];
    }
    const before = this.#network.length;
    this.#client.flush();
    // A command that was given up before it left may still have it ask for a session.
    if (this.#isSessionSpent && this.#client.state.matches({ session: 'opening' })) {
      this.#ground.expect(this.#isOpening || this.#hasAskedOnce, 'a session is needed');
      this.#openSession();
    }
    if (this.#session) this.#hasAskedOnce = once.some((it) => !it.isFlushed);
    this.#checkFull(this.#network.slice(before));
  }

  get #isSessionSpent(): boolean {
    return this.#session === undefined || this.#now - this.#session.usedAt > TTL / 2;
  }

  #openSession(): void {
    this.#session = undefined;
    this.#isOpening = true;
  }

  /** What leaves together is in as few batches as it fits into. */
  #checkFull(batches: readonly Sent[]): void {
    const firstIn = (sent?: Sent) => this.#asked.get(sent?.ids[0] ?? 0)?.request;
    for (const [at, sent] of batches.entries()) {
      const next = firstIn(batches[at + 1]);
      if (next === undefined || next.kind !== firstIn(sent)?.kind) continue;
      this.#ground.expect(!fits([...sent.parts, next.bytes]), 'batches are full');
    }
  }

  #sent(sent: Sent): void {
    const ground = this.#ground;
    const { target, isPausing } = this.#route;
    ground.expect(!isPausing && !this.#isClosed, 'it is silent in a pause, and once closed');
    ground.expect([target, this.#formerTarget].includes(sent.to), 'it asks whose turn it is');
    ground.expect(sent.opens ? this.#isSessionSpent : fits(sent.parts), 'a batch is in order');
    ground.same(sent.first, this.#firstOf(sent.session) ?? 0, 'the first number it waits for');
    for (const [at, id] of sent.ids.entries()) {
      const asked = this.#asked.get(id);
      ground.expect(asked !== undefined && asked.out++ === 0, 'a request is open, and out once');
      const none = [0, asked?.request.kind === 'read' ? undefined : 0];
      ground.same([sent.session, sent.sequences[at]], asked?.number ?? none, 'its number');
    }
    this.#network.push(sent);
  }

  #isLive({ opens, ids }: Sent): boolean {
    return opens || ids.some((id) => this.#asked.has(id));
  }

  #askedIn({ ids }: Sent): readonly Asked[] {
    return ids.flatMap((id) => this.#asked.get(id) ?? []);
  }

  #end(how: (sent: Sent) => void): void {
    const sent = this.#ground.takeOne(this.#network);
    if (sent === undefined) return;
    for (const asked of this.#askedIn(sent)) asked.out--;
    this.#ended = sent;
    how(sent);
  }

  /** A request on the network ends once: the client has forgotten it. */
  #repeat(): void {
    const { attempt = 0, to = 'a' } = this.#ended ?? {};
    if (this.#ground.oneIn(2)) this.#client.noReply(attempt);
    else this.#client.answered(attempt, to, encodeRefused('lost', null));
  }

  #answer(sent: Sent): void {
    const session = this.#session;
    const isExpired = sent.session > 0 && this.#ground.oneIn(sent.session === session?.id ? 5 : 2);
    if (this.#isLive(sent)) {
      this.#formerTarget = this.#route.target;
      this.#route.answered(sent.to);
      if (session?.id === sent.session) session.usedAt = Math.max(session.usedAt, sent.at);
      if (session?.id === sent.session && isExpired) this.#session = undefined;
    }
    const results = sent.ids.map((id) => {
      const isGone = isExpired || this.#ground.oneIn(20);
      this.#owe(id, isGone ? 'expired' : id, isGone || this.#asked.get(id)?.isInDoubt === true);
      return isGone ? undefined : numbered(id);
    });
    if (sent.opens) {
      this.#isOpening = false;
      this.#session = { id: ++this.#count, next: 1, usedAt: sent.at };
      results.push(encodeSession(this.#count));
    }
    const answer = isExpired ? encodeRefused('expired', null) : encodeResults(results);
    this.#client.answered(sent.attempt, sent.to, answer);
  }

  #refuse(sent: Sent): void {
    const status = this.#ground.oneOf('notLeader', 'notLeader', 'busy', 'lost', 'shutDown');
    const named = this.#ground.oneOf(null, null, null, 'b', ...NODES);
    if (this.#isLive(sent)) this.#route.failed(sent.to, named);
    for (const it of this.#askedIn(sent)) {
      // The network may have doubled it, and nobody tells plain copies apart.
      it.isInDoubt ||= status === 'lost' || status === 'shutDown' || it.request.kind === 'plain';
    }
    this.#client.answered(sent.attempt, sent.to, encodeRefused(status, named));
  }

  #lose(sent: Sent): void {
    this.#route.failed(sent.to);
    for (const it of this.#askedIn(sent)) it.isInDoubt = true;
    if (this.#ground.oneIn(10)) this.#client.answered(sent.attempt, sent.to, Uint8Array.of(99));
    else this.#client.noReply(sent.attempt);
  }
}

function fits(parts: readonly Uint8Array[]): boolean {
  if (parts.length <= 1) return parts.length === 1;
  return parts.length <= BATCH_COUNT && sumOf(parts.map(({ length }) => length)) <= BATCH_BYTES;
}
