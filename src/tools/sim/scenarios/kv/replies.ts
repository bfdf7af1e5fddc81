/**
 * Checks a replica's replies as they are sent. A command's reply must come from the entry just
 * executed, and that entry must match the request. A read must reflect everything committed before
 * it arrived. A command reported as not executed must not be in the log. No request may be
 * forgotten.
 */
import type { Envelope, Outgoing } from '../../../../../actors/ports.js';
import type { Caller } from '../../../../../actors/raft/clients.js';
import { hashBytes } from '../raft/state-hash.js';

/** What the judge is told of the replica. */
export interface CheckedReplica {
  readonly name: string;
  /** The highest index that anybody has committed. */
  readonly committed: () => number;
  readonly leads: () => boolean;
  readonly fail: (invariant: string, detail: string) => void;
}

/** One request, of which the network may have delivered several copies. */
interface Asked {
  readonly isRead: boolean;
  /** The hash of its bytes, without the time. */
  readonly hash: number;
  /** What was committed when the first copy came. */
  readonly floor: number;
  /** Copies that have had no answer, and those of them that stand in the log. */
  open: number;
  admitted: number;
  /** The node has made sure that it leads. */
  isConfirmed: boolean;
}

interface Executed {
  readonly index: number;
  readonly hash: number;
  readonly answer: Uint8Array | undefined;
}

/** The first byte of an answer, as `actors/rsm/wire.ts` has them. */
const NOT_LEADER = 1;
const BUSY = 2;
const LOST = 3;
const SHUT_DOWN = 4;

/** An entry begins with its kind and the leader's time, which the client does not know. */
const STAMP_END = 9;

export class ReplyChecker {
  readonly #replica: CheckedReplica;
  readonly #asked = new Map<string, Asked>();
  #executed: Executed | undefined;
  #lastApplied = 0;

  constructor(replica: CheckedReplica) {
    this.#replica = replica;
  }

  /** A message has come. */
  came({ from, kind, correlation, payload }: Envelope): void {
    if (kind !== 'rsmSubmit' && kind !== 'rsmRead') return;
    const key = keyOf(from, correlation);
    const known = this.#asked.get(key);
    if (known !== undefined) {
      known.open++;
      return;
    }
    const isRead = kind === 'rsmRead';
    const copies = { open: 1, admitted: 0, isConfirmed: false };
    const hash = isRead ? 0 : hashOf(payload);
    this.#asked.set(key, { isRead, hash, floor: this.#replica.committed(), ...copies });
  }

  /** Entries of these are in the log. */
  admitted(callers: readonly Caller[]): void {
    for (const { client, correlation } of callers) {
      const asked = this.#asked.get(keyOf(client, correlation));
      if (asked !== undefined) asked.admitted++;
    }
  }

  confirmed(callers: readonly Caller[]): void {
    for (const { client, correlation } of callers) {
      const asked = this.#asked.get(keyOf(client, correlation));
      if (asked !== undefined) asked.isConfirmed = true;
    }
  }

  /** An entry has been executed; `answer` is undefined when nobody waits for it here. */
  executed(index: number, entry: Uint8Array | null, answer: Uint8Array | undefined): void {
    if (index !== this.#lastApplied + 1) {
      this.fail('S11', `executes ${index} after ${this.#lastApplied}`);
    }
    this.#lastApplied = index;
    if (entry !== null && isUnstamped(entry)) this.fail('S28', `has no time for entry ${index}`);
    const isAnswered = entry !== null && answer !== undefined;
    this.#executed = isAnswered ? { index, hash: hashOf(entry), answer } : undefined;
  }

  restored(index: number): void {
    this.#lastApplied = index;
    this.#executed = undefined;
  }

  /** A message leaves. */
  sent({ to, kind, correlation = 0, payload }: Outgoing): void {
    if (kind !== 'rsmResult') return;
    const key = keyOf(to, correlation);
    const asked = this.#asked.get(key);
    if (asked === undefined) {
      this.fail('S28', `answers ${to}, who has asked nothing or was answered before`);
      return;
    }
    const bytes = payload instanceof Uint8Array ? payload : (payload[0] as Uint8Array);
    const wrong = asked.isRead ? this.#wrongRead(asked, bytes) : this.#wrongAnswer(asked, bytes);
    if (wrong !== undefined) this.fail(wrong[0], wrong[1]);
    asked.open--;
    if (asked.open === 0) this.#asked.delete(key);
  }

  /** It does not lead: whoever asked before this turn has been told something (L12). */
  checkNobodyWaits(): void {
    if (this.#asked.size === 0) return;
    this.fail('L12', `does not lead, and has forgotten [${[...this.#asked.keys()]}]`);
  }

  #wrongRead({ floor, isConfirmed }: Asked, [status]: Uint8Array) {
    if (status !== 0) return undefined;
    if (!isConfirmed) return ['S16', 'answers a read before it knows that it leads'] as const;
    if (this.#lastApplied >= floor) return undefined;
    return ['S16', `reads at ${this.#lastApplied}, ${floor} was committed before`] as const;
  }

  #wrongAnswer(asked: Asked, answer: Uint8Array) {
    const status = answer[0] as number;
    if (status === NOT_LEADER && this.#replica.leads()) {
      return ['S28', 'leads, and says that it does not'] as const;
    }
    if (status === NOT_LEADER || status === BUSY) {
      if (asked.open > asked.admitted) return undefined;
      return ['S14', 'says that nothing was done, and has it in the log'] as const;
    }
    if (asked.admitted === 0) return ['S13', 'answers what is not in its log'] as const;
    asked.admitted--;
    if (status === LOST || status === SHUT_DOWN) return undefined;
    const executed = this.#executed;
    this.#executed = undefined;
    if (executed?.answer === answer && executed.hash === asked.hash) return undefined;
    return ['S13', `answers by entry ${executed?.index} what is not that entry`] as const;
  }

  fail(invariant: string, detail: string): void {
    this.#replica.fail(invariant, `${this.#replica.name} ${detail}`);
  }
}

function keyOf(client: string, correlation: number): string {
  return `${client}:${correlation}`;
}

/** The leader has not said when it came. */
function isUnstamped(entry: Uint8Array): boolean {
  for (let at = 1; at < STAMP_END; at++) if (entry[at] !== 0) return false;
  return true;
}

function hashOf(entry: Uint8Array): number {
  return hashBytes(entry.subarray(STAMP_END), entry[0]);
}
