/**
 * Fault scripts: sequences of targeted faults that random timing would rarely produce. A script
 * waits for a protocol state, injects a fault, waits for the consequence and injects the next. A
 * seed has at most one script, along with the settings that the script needs (`conditions.ts`).
 */
import { isJoint } from '../../../../machines/raft/configuration.js';
import { canCampaign } from '../../../../machines/raft/election.js';
import { termAt } from '../../../../machines/raft/log-metadata.js';
import { progressOf } from '../../../../machines/raft/replication.js';
import { configurationOf, type RaftContext } from '../../../../machines/raft/state.js';
import type { Endpoint, Simulation } from '../../sim/simulation.js';
import type { Flight } from '../../sim/wire.js';
import { isElected, role, type Step, type Tools } from './targeted-faults.js';

/** The states that the scripts aim for. A batch of 1,000 seeds must reach all of them. */
export const FAULT_SCRIPT_STATES = [
  'timeoutNow arrived after an aborted transfer, with the leader isolated',
  'crash just after a snapshot replaced a tail',
  'leader lost between two chunks of a snapshot',
  'node lost during a membership change while another lags',
  'timeoutNow reached a non-voter',
  'two leaders in a row isolated',
] as const;

type FaultScriptState = (typeof FAULT_SCRIPT_STATES)[number];

interface ScriptTools extends Tools {
  /** Counts a state that the script has reached. */
  reached(what: FaultScriptState): void;
  /** Cuts the node off from all other nodes. Clients still reach it. */
  isolate(name: string): void;
  rejoin(name: string): void;
  /** Redelivers the latest `timeoutNow` that was sent to the node. */
  repeatTimeoutNow(name: string): void;
  /** Sends the node `count` proposals at once. */
  burst(name: string, count: number): void;
}

/** Each `yield` of a script returns the next step of any node. */
type Script<T = void> = Generator<undefined, T, Step>;

function* until(holds: (step: Step) => boolean): Script<Step> {
  for (;;) {
    const step = yield undefined;
    if (holds(step)) return step;
  }
}

/** Waits for a matching step. Returns undefined after `timeouts` election timeouts. */
function* within(
  { sim, timeoutMicros }: ScriptTools,
  timeouts: number,
  holds: (step: Step) => boolean,
): Script<Step | undefined> {
  const limit = sim.now + timeouts * timeoutMicros;
  for (;;) {
    const step = yield undefined;
    if (holds(step)) return step;
    if (sim.now > limit) return undefined;
  }
}

/** Gives the cluster time to recover before the script repeats. */
function* coolDown(tools: ScriptTools): Script {
  yield* within(tools, tools.random.uniform(5, 30), () => false);
}

/** Whether the node is a leader that has committed in its term and has at least three voters. */
function isEstablishedLeader(context: RaftContext): boolean {
  const { leader, commitIndex } = context;
  if (leader === null || commitIndex < leader.startIndex) return false;
  return configurationOf(context).voters.length > 2;
}

/** Isolates a voter until the leader has compacted the entries it needs, and returns its name. */
function* leaveBehind(tools: ScriptTools): Script<string | undefined> {
  const { random, peerOf } = tools;
  const { name, after } = yield* until((it) => isEstablishedLeader(it.after.context));
  const { voters } = configurationOf(after.context);
  const behind = random.pick(voters.filter((id) => id !== name));
  tools.isolate(behind);
  const isGone = ({ after: { context } }: Step): boolean => {
    const log = peerOf(behind)?.context.log;
    return (
      context.leader !== null && log !== undefined && context.log.firstIndex > log.lastIndex + 1
    );
  };
  if ((yield* within(tools, 30, isGone)) !== undefined) return behind;
  tools.rejoin(behind);
  return undefined;
}

/**
 * Pauses the target of a leadership transfer until the transfer is aborted, then isolates the
 * leader. The target wins despite leader stickiness, and the old leader does not notice.
 */
function* lateTimeoutNow(tools: ScriptTools): Script {
  const { sim, random, timeoutMicros, later } = tools;
  for (;;) {
    const { name, after } = yield* until(({ after: { context } }) => sendsTimeoutNow(context));
    const target = after.context.leader?.transfer?.target ?? '';
    if (!sim.allowsFault('script', target, 'is paused')) continue;
    sim.pause(target);
    const end = yield* within(tools, 3, (it) => {
      return it.name === name && it.after.context.leader?.transfer == null;
    });
    const leads = end !== undefined && role(end.after) === 'leader';
    if (leads) {
      tools.isolate(name);
      later(random.uniform(2, 5) * timeoutMicros, () => tools.rejoin(name));
    }
    sim.resume(target);
    if (!leads) continue;
    const received = yield* within(tools, 1, (it) => {
      return it.name === target && it.event.type === 'timeoutNow' && role(it.after) === 'candidate';
    });
    if (received !== undefined) {
      tools.reached('timeoutNow arrived after an aborted transfer, with the leader isolated');
    }
  }
}

function sendsTimeoutNow({ leader, log }: RaftContext): boolean {
  if (leader === null || leader.transfer === null) return false;
  return progressOf(leader, leader.transfer.target)?.matchIndex === log.lastIndex;
}

/** Isolates or crashes a leader after it has sent only a part of a snapshot. */
function* snapshotFromTwoLeaders(tools: ScriptTools): Script {
  const { sim, random, timeoutMicros, later } = tools;
  for (;;) {
    const behind = yield* leaveBehind(tools);
    if (behind === undefined) continue;
    tools.rejoin(behind);
    const step = yield* within(tools, 10, ({ name, event, after }) => {
      return name === behind && event.type === 'installSnapshot' && after.context.incoming !== null;
    });
    const author = step?.after.context.incoming?.from;
    if (author === undefined) continue;
    if (random.bernoulli(1, 3)) crash(sim, author);
    else tools.isolate(author);
    later(random.uniform(3, 8) * timeoutMicros, () => {
      tools.revive(author);
      tools.rejoin(author);
    });
    const next = yield* within(tools, 10, ({ name, event, before }) => {
      const incoming = before?.context.incoming;
      return name === behind && event.type === 'installSnapshot' && incoming?.from !== event.from;
    });
    if (next?.before?.context.incoming != null) {
      tools.reached('leader lost between two chunks of a snapshot');
    }
    yield* coolDown(tools);
  }
}

/**
 * An isolated leader accepts many entries. When it rejoins, it receives a snapshot that conflicts
 * with those entries, and then it loses power.
 */
function* replacedTail(tools: ScriptTools): Script {
  const { sim, random, timeoutMicros, later } = tools;
  for (;;) {
    const { name, after } = yield* until((it) => isEstablishedLeader(it.after.context));
    tools.isolate(name);
    tools.burst(name, random.uniform(10, 30));
    const { lastIndex } = after.context.log;
    // Wait until the new leader can only send a snapshot.
    yield* within(tools, 20, ({ after: { context } }) => {
      const { leader, log } = context;
      if (leader === null || log.firstIndex <= lastIndex + 1) return false;
      return progressOf(leader, name)?.mode === 'snapshot';
    });
    tools.rejoin(name);
    const step = yield* within(tools, 10, (it) => it.name === name && replacesTail(it));
    if (step === undefined) continue;
    if (!sim.allowsFault('script', name, 'soon loses power')) continue;
    tools.reached('crash just after a snapshot replaced a tail');
    if (random.bernoulli(1, 2)) sim.actor(name).killAfterEffects(random.below(4));
    else sim.after(random.below(3000), () => sim.kill(name));
    later(random.uniform(timeoutMicros >> 3, 3 * timeoutMicros), () => tools.revive(name));
    yield* coolDown(tools);
  }
}

/** Entries beyond the snapshot's last are dropped, because the log does not agree with it. */
function replacesTail({ before, event, after }: Step): boolean {
  if (event.type !== 'installSnapshot' || before === undefined) return false;
  const { snapshot } = after.context.log;
  const { log } = before.context;
  const own = termAt(log, snapshot.index);
  return snapshot !== log.snapshot && own !== undefined && own !== snapshot.term;
}

/**
 * Loses a node permanently during a membership change, so that the quorum may depend on a follower
 * that still needs a snapshot. The preferred victim is a future voter that is catching up.
 */
function* lossInChange(tools: ScriptTools): Script {
  const { sim, random, nodes, mayLose } = tools;
  while (nodes.some(mayLose)) {
    const behind = yield* leaveBehind(tools);
    if (behind === undefined) continue;
    const isSpare = (name: string) => name !== behind && mayLose(name);
    const joins = yield* within(tools, 20, (it) => newcomers(it.after.context).some(isSpare));
    const changes = joins ?? (yield* within(tools, 10, (it) => isChanging(it.after.context)));
    const joining = joins === undefined ? [] : newcomers(joins.after.context).filter(isSpare);
    const [victim] = [...joining, ...random.shuffle(nodes.filter(isSpare))];
    if (
      changes !== undefined &&
      victim !== undefined &&
      sim.allowsFault('script', victim, 'goes down permanently') &&
      tools.losePermanently(victim)
    ) {
      sim.after(random.below(3000), () => sim.kill(victim));
      tools.reached('node lost during a membership change while another lags');
    }
    tools.rejoin(behind);
  }
}

function isChanging(context: RaftContext): boolean {
  const { leader } = context;
  return leader !== null && (leader.change !== null || isJoint(configurationOf(context)));
}

/** Returns the nodes that are catching up in order to become voters. */
function newcomers(context: RaftContext): readonly string[] {
  const { voters = [] } = context.leader?.change?.membership ?? {};
  return voters.filter((id) => !configurationOf(context).voters.includes(id));
}

/** Crashes the target of a transfer, and restarts it after the leader has aborted the transfer. */
function* crashTransferTarget(tools: ScriptTools, { name, after }: Step): Script<string> {
  const target = after.context.leader?.transfer?.target ?? '';
  tools.sim.after(0, () => crash(tools.sim, target));
  yield* within(tools, 3, (it) => {
    return it.name === name && it.after.context.leader?.transfer == null;
  });
  tools.revive(target);
  return target;
}

/** Redelivers a `timeoutNow` in the same term, after its receiver has stopped being a voter. */
function* timeoutNowToNonVoter(tools: ScriptTools): Script {
  const isTransfer = ({ after: { context } }: Step): boolean => sendsTimeoutNow(context);
  for (;;) {
    const begun = yield* until(isTransfer);
    const { currentTerm } = begun.after.context;
    const target = yield* crashTransferTarget(tools, begun);
    const isIdle = ({ name, after: { context } }: Step): boolean => {
      return name === target && context.currentTerm === currentTerm && !canCampaign(context);
    };
    const isNext = (it: Step): boolean => isIdle(it) || isTransfer(it);
    let step = yield* within(tools, 20, isNext);
    // No other transfer may end the term.
    while (step !== undefined && !isIdle(step)) {
      yield* crashTransferTarget(tools, step);
      step = yield* within(tools, 20, isNext);
    }
    if (step === undefined) continue;
    tools.repeatTimeoutNow(target);
    const received = yield* within(tools, 1, (it) => it.event.type === 'timeoutNow' && isIdle(it));
    if (received !== undefined) tools.reached('timeoutNow reached a non-voter');
  }
}

/**
 * Isolates each leader at or soon after its election, and reconnects the previous one. The logs
 * then diverge over several terms, as in Figures 7 and 8 of the Raft paper.
 */
function* leaderChurn(tools: ScriptTools): Script {
  const { random } = tools;
  let isolated: string | undefined;
  for (;;) {
    const step = yield* within(tools, 5, isElected);
    const leader = step?.name ?? tools.nodes.find((it) => role(tools.peerOf(it)) === 'leader');
    for (let replies = random.pick([0, 0, 2, 8, 30]); replies > 0; replies--) {
      const reply = yield* within(tools, 1, (it) => it.event.type === 'appendResult');
      if (reply === undefined) break;
    }
    if (isolated !== undefined) tools.rejoin(isolated);
    if (leader !== undefined) tools.isolate(leader);
    if (isolated !== undefined && step !== undefined)
      tools.reached('two leaders in a row isolated');
    isolated = leader;
  }
}

const ALL = {
  'timeoutNow arrives late': lateTimeoutNow,
  'two leaders send one snapshot': snapshotFromTwoLeaders,
  'a snapshot replaces a tail': replacedTail,
  'a node is lost while members change': lossInChange,
  'timeoutNow reaches a non-voter': timeoutNowToNonVoter,
  'leaders change rapidly': leaderChurn,
} as const satisfies Readonly<Record<string, (tools: ScriptTools) => Script>>;

export type FaultScriptName = keyof typeof ALL;

export const FAULT_SCRIPTS = Object.keys(ALL) as readonly FaultScriptName[];

/** The client that sends the bursts of proposals. */
const BURST_CLIENT = 'burst';

export class FaultScriptRun {
  readonly #script: Script;
  #isOver = false;

  constructor(sim: Simulation, name: FaultScriptName, tools: Tools) {
    const { nodes } = tools;
    const burst = sim.endpoint(BURST_CLIENT, () => {});
    const calls = new Map<string, Flight>();
    sim.watchFlights((flight) => {
      const { kind, to } = flight.envelope;
      if (kind === 'raftTimeoutNow') calls.set(to, flight);
    });
    let correlation = 0;
    this.#script = ALL[name]({
      ...tools,
      random: sim.stream('plot'),
      reached: (what) => sim.sometimes(`raft: ${what}`),
      isolate: (victim) => {
        if (!sim.allowsFault('isolate', victim, 'is cut off from the other nodes')) return;
        forLinks(nodes, victim, (from, to) => sim.network.cut(from, to));
      },
      rejoin: (victim) => forLinks(nodes, victim, (from, to) => sim.network.mend(from, to)),
      repeatTimeoutNow: (to) => {
        const call = calls.get(to);
        if (call !== undefined) sim.repeat(call, 0);
      },
      burst: (to, count) => {
        for (let at = 0; at < count; at++) {
          if (!sim.allowsOperation('burst', BURST_CLIENT, `sends a command to ${to}`)) continue;
          sendProposal(burst, to, ++correlation);
        }
      },
    });
    this.#script.next();
  }

  /** Called after every step, before its effects are performed. */
  observe(step: Step): void {
    if (!this.#isOver && step.before !== undefined) this.#script.next(step);
  }

  /** Stops injecting faults. */
  stop(): void {
    this.#isOver = true;
  }
}

function crash(sim: Simulation, name: string): void {
  if (sim.allowsFault('script', name, 'loses power')) sim.kill(name);
}

function forLinks(
  nodes: readonly string[],
  name: string,
  change: (from: string, to: string) => void,
): void {
  for (const other of nodes) {
    if (other === name) continue;
    change(name, other);
    change(other, name);
  }
}

function sendProposal(burst: Endpoint, to: string, correlation: number): void {
  const payload = new Uint8Array(12);
  new DataView(payload.buffer).setFloat64(4, correlation);
  const timeoutMicros = 500_000;
  burst.send({ to, kind: 'raftPropose', rpc: 'request', correlation, payload, timeoutMicros });
}
