/**
 * S39: a voter starts an election if its election timeout passes without a message from the current
 * leader and without granting a vote (Raft Figure 2). Another node's election usually hides a
 * violation, but the cluster stalls when this voter is the only one that can win.
 */
import { canCampaign } from '../../../../machines/raft/election.js';
import type { RaftContext } from '../../../../machines/raft/state.js';
import { shortestTimeout } from '../../../../machines/raft/timing.js';
import type { Step } from './targeted-faults.js';
import { millis, type WatchedCluster } from './watched.js';

const CHECK_MICROS = 20_000;
/** A timeout consists of up to three timers, and faults delay each by up to 50 ms. */
const LATENESS_MICROS = 150_000;

export class ElectionTimeouts {
  readonly #checker: WatchedCluster;
  /** The time by which each node must start an election. */
  readonly #deadlines = new Map<string, number>();
  #checkAt = 0;

  constructor(checker: WatchedCluster) {
    this.#checker = checker;
    checker.sim.invariant('raft.S39', () => this.#check());
    checker.sim.watchSends(({ from, kind }) => {
      const context =
        kind === 'raftPreVote' ? checker.nodes.get(from)?.snapshot?.context : undefined;
      if (context !== undefined) this.#restart(context);
    });
  }

  observe(step: Step): void {
    const { before, after } = step;
    if (before === undefined || isExempt(before.context) || restartsTimeout(step)) {
      this.#restart(after.context);
    }
  }

  #restart(context: RaftContext): void {
    const { id, options } = context;
    // The maximum timeout is twice the minimum, and the node's clock may run slow.
    const micros = (2 * shortestTimeout(context, 0)) / (1 - options.clockDriftPpm / 1_000_000);
    const deadline = this.#checker.sim.now + micros + LATENESS_MICROS;
    this.#deadlines.set(id, Math.max(deadline, this.#deadlines.get(id) ?? 0));
  }

  #check(): string | undefined {
    const { sim } = this.#checker;
    if (sim.now < this.#checkAt) return undefined;
    // After a long gap between events, a node may have been paused until this very event.
    const isAfterGap = sim.now > this.#checkAt + LATENESS_MICROS;
    this.#checkAt = sim.now + CHECK_MICROS;
    for (const [name, deadline] of this.#deadlines) {
      const context = this.#checker.contextOf(name);
      if (context === undefined) continue;
      const isSlow = context.awaitsResult && (context.slowDisk ?? context.slowVoter) !== null;
      if (isAfterGap || isSlow || isExempt(context) || sim.actor(name).isPaused)
        this.#restart(context);
      else if (sim.now > deadline) {
        const timeout = `its election timeout of ${millis(context.options.electionMaxMicros)}`;
        const silence = `no leader of term ${context.currentTerm} contacted it`;
        return `${name} started no election within ${timeout}, although ${silence}`;
      }
    }
    return undefined;
  }
}

/** Whether the node need not campaign: it leads, sleeps or is not a voter. */
function isExempt(context: RaftContext): boolean {
  return context.leader !== null || context.isAsleep || !canCampaign(context);
}

function restartsTimeout({ name, before, event, after: { context } }: Step): boolean {
  if (context.votedFor === name && context.currentTerm !== before?.context.currentTerm) return true;
  // A node does not campaign until its term is on disk.
  if (event.type === 'electionTimer') return context.termToken !== null;
  // A pre-candidate withdraws at most once per term. If its timer is late, `follow` restarts the
  // expired timeout. Otherwise the node would at once compete with the better candidate again.
  if (event.type === 'preVote' && before !== undefined) {
    const { outrankedTerm, electionDeadline } = before.context;
    if (context.outrankedTerm > outrankedTerm && electionDeadline <= event.now) return true;
  }
  if (!('from' in event) || event.term !== context.currentTerm) return false;
  // A candidate also waits for a rival, to resolve a split vote.
  if (event.type === 'requestVote') return [event.from, name].includes(context.votedFor ?? '');
  return event.from === context.leaderId;
}
