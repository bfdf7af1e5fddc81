/**
 * Fuzzes a Raft node's mailbox with turns that are rare in a cluster: replies from several terms at
 * once, and messages with a corrupt byte. It uses the checker of the `raft` scenario.
 */
import { packEntries } from '../../../../../../actors/log-cache.js';
import type { MessageKind } from '../../../../../../actors/message-kinds.js';
import type { Envelope, Input } from '../../../../../../actors/ports.js';
import { decodeAdminRequest, encodeAdminRequest } from '../../../../../../actors/raft/clients.js';
import { ownEntry } from '../../../../../../actors/raft/entries.js';
import { eventsOf } from '../../../../../../actors/raft/inbox.js';
import {
  appendHeader,
  encodeMessage,
  KIND_OF,
  snapshotHeader,
} from '../../../../../../actors/raft/wire.js';
import { jointConfiguration } from '../../../../../../machines/raft/configuration.js';
import { payloadCopy } from '../../../../../runtime/router/payload.js';
import { Broken, type Fuzzer, type Ground, type Move, type Row } from '../../fuzzer.js';
import { checkInbox, EVENT_BYTES } from '../shell/inbox.js';
import { MEMBERS } from './node-peers.js';
import { messageOf } from './probe.js';

type Letter = readonly [kind: MessageKind, payload: Uint8Array];

const JOINT = jointConfiguration(MEMBERS, { voters: ['b'], learners: ['a', 'd'] });
/** Small numbers, short lists, nothing, flags, -1, and the names of members. */
const WRONG_BYTES = [0, 1, 2, 3, 9, 0x90, 0x91, 0x92, 0x93, 0xc0, 0xc2, 0xc3, 0xff, 0x61, 0x62];

class MailboxFuzzer implements Fuzzer {
  readonly #ground: Ground;
  #inputs: Input[] = [];
  #now = 0;

  readonly moves: readonly Move[] = [
    [10, () => this.#put(this.#answer())],
    [4, () => this.#put(this.#plain())],
    [4, () => this.#put(this.#append())],
    [2, () => this.#put(this.#piece())],
    [3, () => this.#put(this.#request())],
    [1, () => this.#inputs.push({ type: 'noReply', to: 'b', kind: 'custom', correlation: 1 })],
    [4, () => this.#turn()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
  }

  /** Now and then proposals that fill several events, or just one. */
  finish(): void {
    const ground = this.#ground;
    if (ground.oneIn(16)) {
      const sizes = ground.some(4, () => ground.near(EVENT_BYTES / 2));
      for (const size of [...sizes, 1]) this.#add('raftPropose', new Uint8Array(size));
    }
    this.#turn();
  }

  #turn(): void {
    const [inputs, now] = [this.#inputs, ++this.#now];
    this.#inputs = [];
    let warnings = 0;
    const events = eventsOf(inputs, { now, draw: () => 0 }, { logger: { log: () => warnings++ } });
    const wrong = checkInbox(inputs, { events, now, warnings, drawn: 0 });
    if (wrong !== undefined) throw new Broken(wrong);
  }

  #put([kind, right]: Letter): void {
    const ground = this.#ground;
    const at = ground.random.below(right.length);
    const payload = right.slice(0, ground.oneIn(12) ? at : right.length);
    if (ground.oneIn(3)) payload.fill(ground.oneOf(...WRONG_BYTES), at, at + 1);
    this.#add(kind, payload);
  }

  #add(kind: MessageKind, payload: Uint8Array): void {
    const from = this.#ground.oneOf('b', 'b', 'c');
    this.#inputs.push(messageOf(from, kind, this.#inputs.length, payload));
  }

  #number(): number {
    return this.#ground.oneOf(1, 2, 2, 3);
  }

  #answer(): Letter {
    const head = { type: 'appendResult', term: this.#number(), round: this.#number() } as const;
    const where = { rejectedIndex: 3, conflictIndex: 2, conflictTerm: 1 };
    const result = { isSuccess: !this.#ground.oneIn(4), matchIndex: this.#number() };
    return ['raftAppendResult', encodeMessage({ ...head, ...result, ...where })];
  }

  #plain(): Letter {
    const ground = this.#ground;
    const [term, lastIndex, flag] = [this.#number(), this.#number(), ground.oneIn(2)];
    const message = ground.oneOf(
      { type: ground.oneOf('preVote', 'requestVote'), lastIndex, lastTerm: 1, isTransfer: flag },
      { type: ground.oneOf('preVoteResult', 'voteResult'), isGranted: flag },
      { type: 'voteResult', isGranted: flag, syncMicros: 9 },
      { type: 'snapshotResult', round: 4, lastIndex, nextOffset: 5, isDone: flag },
      { type: 'timeoutNow' },
    );
    return [KIND_OF[message.type], encodeMessage({ ...message, term })];
  }

  /** Its terms may be out of order, or later than its sender's. */
  #append(): Letter {
    const ground = this.#ground;
    const runs = ground.some(2, (at) => [at + this.#number(), ground.oneOf(0, 1, 1, 2)] as const);
    const count = runs.reduce((sum, run) => sum + run[1], 0);
    const entries = Array.from({ length: count }, () => ownEntry(ground.oneOf(null, JOINT)));
    const place = { prevIndex: 5, prevTerm: ground.oneOf(1, 1, 2, 4), first: 6, last: 5 + count };
    const head = { type: 'replicate', to: 'a', term: 3, commitIndex: 4, round: 7, runs } as const;
    return ['raftAppend', payloadCopy([appendHeader({ ...head, ...place }), packEntries(entries)])];
  }

  #piece(): Letter {
    const place = { term: this.#number(), round: 4, lastIndex: 5, offset: 6 };
    const snapshot = { term: this.#number(), configuration: JOINT };
    const header = snapshotHeader({ type: 'sendSnapshot', to: 'a', ...place }, snapshot, true);
    return ['raftSnapshot', payloadCopy([header, Uint8Array.of(1, 2)])];
  }

  #request(): Letter {
    const ground = this.#ground;
    const kind = ground.oneOf('raftPropose', 'raftRead', 'raftAdmin', 'raftAdmin', 'custom');
    const request = ground.oneOf(
      { type: 'status' },
      { type: 'transfer', target: 'b' },
      { type: 'change', membership: JOINT },
    );
    const payload = encodeAdminRequest(request);
    const { type } = decodeAdminRequest({ from: 'b', payload } as Envelope, 0);
    ground.same(type, `${request.type}Requested`, 'what a request is read as');
    return [kind, payload];
  }
}

export const MAILBOX_FUZZER: Row = ['mailbox', 'S53', 120, MailboxFuzzer];
