/**
 * Collects the text of Raft log entries from messages. The nodes' snapshots cannot supply it,
 * because they hold only the terms of the entries.
 */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import { forEachPacked } from '../../../../actors/log-cache.js';
import type { Address, Envelope } from '../../../../actors/ports.js';
import { decodeMessage } from '../../../../actors/raft/wire.js';
import { entryAt, type Log, lastIndexOf } from '../../labs/own/own-state.js';
import { brief } from '../../labs/own/plain-data.js';
import type { CommandDetail } from './command-text.js';
import { groupPrefix } from './groups.js';
import { commandText, entryText } from './message-text.js';

/** Bounds memory use in a long run. The oldest texts are dropped first. */
const TEXTS_MAX = 100_000;

export class Entries {
  readonly #texts = new Map<string, { readonly text: string; readonly position: number }>();
  readonly #position: () => number;
  /** For each node, the proposals that it has received but not yet handled. */
  readonly #proposals = new Map<Address, string[]>();

  /** `position` returns the current length of the recording. */
  constructor(position: () => number) {
    this.#position = position;
  }

  /** Records the entries in an AppendEntries message. */
  learn(
    { kind, from, payload }: Pick<Envelope, 'kind' | 'from' | 'payload'>,
    detail: CommandDetail,
  ): void {
    if (kind !== 'raftAppend') return;
    const message = decodeMessage({ kind, from, payload }, 0);
    if (message?.type !== 'appendEntries' || message.count === 0) return;
    const { prevIndex, runs } = message;
    const terms = runs.flatMap(([term, count]) => new Array<number>(count).fill(term));
    forEachPacked(message.entries, (entry, offset) => {
      const key = keyOf(from, prevIndex + 1 + offset, terms[offset] ?? 0);
      this.#set(key, entryText(entry, from, detail));
    });
    for (const key of this.#texts.keys()) {
      if (this.#texts.size <= TEXTS_MAX) break;
      this.#texts.delete(key);
    }
  }

  /**
   * Records the text of a proposal. This is needed in addition to `learn`, because an isolated
   * leader may never send the entry in an AppendEntries message.
   */
  arrived({ kind, to, payload }: Pick<Envelope, 'kind' | 'to' | 'payload'>): void {
    if (kind !== 'raftPropose') return;
    getOrAdd(this.#proposals, to, () => []).push(commandText(payload, to));
  }

  /** Assigns the pending proposals to the entries `from + 1 … to`, which the node just appended. */
  taken(node: Address, from: number, to: number, term: number): void {
    const proposals = this.#proposals.get(node) ?? [];
    this.forgetProposals(node);
    if (proposals.length !== to - from) return;
    for (const [at, text] of proposals.entries()) {
      this.#set(keyOf(node, from + 1 + at, term), text);
    }
  }

  /** Records the entries that a step of a user's Raft has added to its log. */
  viewed(node: Address, before: Log | undefined, log: Log): void {
    for (let index = lastIndexOf(log); index > log.snapshotIndex; index--) {
      const entry = entryAt(log, index);
      if (entry === undefined || (before && entry === entryAt(before, index))) break;
      this.#set(keyOf(node, index, entry.term), brief(entry.command ?? 'no-op'));
    }
  }

  /**
   * Returns the text of an entry, or '' if no recorded message contained it. Within a group, index
   * and term identify an entry (Raft §5.3, Log Matching).
   */
  textOf(node: Address, index: number, term: number): string {
    return this.#texts.get(keyOf(node, index, term))?.text ?? '';
  }

  forgetProposals(node: Address): void {
    this.#proposals.delete(node);
  }

  /** Discards the later texts, because a new branch can reuse an index and a term. */
  truncate(length: number): void {
    for (const [key, { position }] of this.#texts) if (position > length) this.#texts.delete(key);
    this.#proposals.clear();
  }

  #set(key: string, text: string): void {
    this.#texts.set(key, { text, position: this.#texts.get(key)?.position ?? this.#position() });
  }
}

function keyOf(node: Address, index: number, term: number): string {
  return `${groupPrefix(node)}.${index}.${term}`;
}
