/** Compares the explanations of entries, nodes and messages with a Raft group's real history. */
import assert from 'node:assert/strict';
import type { RaftSnapshot } from '../../../machines/raft/invariants.js';
import { termAt } from '../../../machines/raft/log-metadata.js';
import { messageOf } from '../../../src/tools/viz/model/ballots.js';
import type { Flight } from '../../../src/tools/viz/model/flights.js';
import type { Player } from '../../../src/tools/viz/model/player.js';
import { canCommit, logAt } from '../../../src/tools/viz/model/reach.js';
import { whyEntry } from '../../../src/tools/viz/model/why-entry.js';
import { whyMessage } from '../../../src/tools/viz/model/why-message.js';
import { whyNode } from '../../../src/tools/viz/model/why-node.js';

/** Only the end of a log can be uncommitted. */
const ENTRIES_CHECKED = 3;

export class ExplanationChecker {
  readonly #player: Player;
  /** The facts read from the simulator, each with the event after which it was first true. */
  readonly #facts = new Map<string, readonly [at: number, event: unknown]>();
  #position = 0;
  #nodes = '';

  constructor(player: Player) {
    this.#player = player;
  }

  /** Call after each step and each action. */
  check(kind: 'action' | 'step'): void {
    const { recording, position, session } = this.#player;
    for (const flight of recording.flights.sentBefore(position)) {
      if (flight.sentPosition <= this.#position) break;
      this.#checkMessage(flight);
    }
    this.#position = position;
    const contexts = recording.actors.flatMap(
      (it) => session.sim.state<RaftSnapshot>(it)?.context ?? [],
    );
    // Most steps are heartbeats, which change no explanation.
    const nodes = JSON.stringify(
      contexts.map(({ currentTerm, votedFor, leaderId, commitIndex, log }) => {
        return [currentTerm, votedFor, leaderId, commitIndex, log.firstIndex, log.lastIndex];
      }),
    );
    if (kind === 'step' && nodes === this.#nodes) return;
    this.#nodes = nodes;
    // An action in the past discards the events after it.
    for (const [fact, [at, event]] of this.#facts) {
      if (recording.events[at] !== event) this.#facts.delete(fact);
    }
    for (const { id, currentTerm, votedFor, leader, commitIndex, log } of contexts) {
      this.#note(`${id} is in ${currentTerm}`);
      if (leader) this.#note(`${id} leads ${currentTerm}`);
      this.#note(`${id} votes for ${votedFor} in ${currentTerm}`);
      for (let index = log.firstIndex; index <= commitIndex; index++) {
        this.#note(`commit ${index}`);
        this.#note(`commit ${index} of ${termAt(log, index)}`);
      }
    }
    for (const name of recording.actors) {
      this.#checkEntries(name);
      this.#checkNode(name);
    }
  }

  #note(fact: string): void {
    const { events } = this.#player.recording;
    if (!this.#facts.has(fact)) this.#facts.set(fact, [events.length - 1, events.at(-1)]);
  }

  #checkEntries(name: string): void {
    const node = logAt(this.#player, name);
    if (node === undefined) return;
    const first = Math.max(node.firstIndex, node.lastIndex - ENTRIES_CHECKED + 1);
    for (let index = first; index <= node.lastIndex; index++) {
      const text = whyEntry(this.#player, name, index);
      const isCommitted = this.#facts.has(`commit ${index} of ${termAt(node.context.log, index)}`);
      const isLost = !isCommitted && this.#facts.has(`commit ${index}`);
      assert.equal(text.includes(' is committed'), isCommitted, text);
      assert.equal(text.includes('committed a different entry'), isLost, text);
      if (/on its way|should commit/.test(text)) {
        assert.ok(canCommit(this.#player, this.#player.recording.actors), text);
      }
    }
  }

  #checkNode(name: string): void {
    const { recording, session, time } = this.#player;
    const text = whyNode(this.#player, name, time);
    const { isAlive, isPaused } = session.sim.actor(name);
    assert.equal(text.startsWith(`${name} is down`), !isAlive, text);
    assert.equal(text.startsWith(`${name} is paused`), isAlive && isPaused, text);
    const [, sender, newTerm] = /(\S+) told it of term (\d+)/.exec(text) ?? [];
    if (sender) assert.ok(this.#facts.has(`${sender} is in ${newTerm}`), text);
    const [, term, list] = /leads term (\d+): (.*) voted for it/.exec(text) ?? [];
    if (list === undefined) return;
    const voters = list.split(/, | and /);
    assert.ok(2 * voters.length > recording.actors.length, text);
    for (const it of voters) assert.ok(this.#facts.has(`${it} votes for ${name} in ${term}`), text);
  }

  #checkMessage(flight: Flight): void {
    const { recording } = this.#player;
    if (flight.end !== undefined) {
      const earlier = { recording, position: flight.endPosition - 1 };
      assert.doesNotMatch(whyMessage(earlier, flight), /was lost|dropped/);
    }
    const reply = flight.kind === 'raftAppendResult' ? messageOf(flight) : undefined;
    if (reply?.type !== 'appendResult' || reply.isSuccess) return;
    const text = whyMessage(this.#player, flight);
    // Only the leader of the reply's term can have sent a request of that term.
    if (!this.#facts.has(`${flight.to} leads ${reply.term}`))
      assert.match(text, /should step down/);
    else if (!text.includes('does not match')) {
      const [, term] = /request of term (\d+)/.exec(text) ?? [];
      assert.ok(Number(term) < reply.term && this.#facts.has(`${flight.to} leads ${term}`), text);
    }
  }
}
