/**
 * Fault scripts: sequences of targeted faults that would rarely occur by chance. A script waits for
 * a protocol state, injects a fault, waits for the consequence and injects the next. A seed has at
 * most one script, along with the settings that the script needs (`worlds.ts`).
 */
import { isJoint } from '../../../../../machines/raft/configuration.js';
import { canCampaign } from '../../../../../machines/raft/election.js';
import { termAt } from '../../../../../machines/raft/log-metadata.js';
import { progressOf } from '../../../../../machines/raft/replication.js';
import { configurationOf, type RaftContext } from '../../../../../machines/raft/state.js';
import type { Endpoint, Simulation } from '../../simulation.js';
import type { Flight } from '../../wire.js';
import { role, type Step, type Tools } from './targeted-faults.js';

/** What only plots reach; a thousand seeds must. */
export const FAULT_SCRIPT_STATES = [
  'called to campaign after the transfer was given up, the old leader cut off',
  'crash just after a snapshot replaced a tail',
  'leader lost between two pieces of a snapshot',
  'node lost for good while members change, another behind the log',
  'node without a vote called to campaign',
] as const;

type FaultScriptState = (typeof FAULT_SCRIPT_STATES)[number];

interface ScriptTools extends Tools {
  /** A world has come true. */
  reached(what: FaultScriptState): void;
  /** No node hears it, and it hears none; clients reach it. */
  isolate(name: string): void;
  rejoin(name: string): void;
  /** The latest call to campaign that was sent to that node comes once more. */
  repeatTimeoutNow(name: string): void;
  /** So many proposals at once, for that node. */
  burst(name: string, count: number): void;
}

/** Is given every step, and asks for the next. */
type Script<T = void> = Generator<undefined, T, Step>;

function* until(holds: (step: Step) => boolean): Script<Step> {
  for (;;) {
    const step = yield undefined;
    if (holds(step)) return step;
  }
}

/** The next step of which that holds; undefined if it takes longer than so many time-outs. */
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

/** What comes after must be reached, too. */
function* coolDown(tools: ScriptTools): Script {
  yield* within(tools, tools.random.uniform(5, 30), () => false);
}

/** It leads, and the others can do without it, or without one of them. */
function isEstablishedLeader(context: RaftContext): boolean {
  const { leader, commitIndex } = context;
  if (leader === null || commitIndex < leader.startIndex) return false;
  return configurationOf(context).voters.length > 2;
}

/** A voter hears nobody until what it needs next is compacted away. Still cut off in the end. */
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
 * The target of a transfer sleeps until that is given up, and the old leader is cut off as the call
 * to campaign is heard: nothing tells it that somebody was elected in spite of its followers'
 * loyalty.
 */
function* lateTimeoutNow(tools: ScriptTools): Script {
  const { sim, random, timeoutMicros, later } = tools;
  for (;;) {
    const { name, after } = yield* until(({ after: { context } }) => sendsTimeoutNow(context));
    const target = after.context.leader?.transfer?.target ?? '';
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
      tools.reached('called to campaign after the transfer was given up, the old leader cut off');
    }
  }
}

function sendsTimeoutNow({ leader, log }: RaftContext): boolean {
  if (leader === null || leader.transfer === null) return false;
  return progressOf(leader, leader.transfer.target)?.matchIndex === log.lastIndex;
}

/** Who sends a snapshot is cut off, or dies, when some of its pieces have come. */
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
    if (random.chance(1, 3)) sim.kill(author);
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
      tools.reached('leader lost between two pieces of a snapshot');
    }
    yield* coolDown(tools);
  }
}

/**
 * A leader that is cut off takes many entries that nobody else gets. When it is back, the snapshot
 * that it is sent ends among them; and then the power fails.
 */
function* replacedTail(tools: ScriptTools): Script {
  const { sim, random, timeoutMicros, later } = tools;
  for (;;) {
    const { name, after } = yield* until((it) => isEstablishedLeader(it.after.context));
    tools.isolate(name);
    tools.burst(name, random.uniform(10, 30));
    const { lastIndex } = after.context.log;
    // The first that it hears then of the new leader is a snapshot.
    yield* within(tools, 20, ({ after: { context } }) => {
      const { leader, log } = context;
      if (leader === null || log.firstIndex <= lastIndex + 1) return false;
      return progressOf(leader, name)?.mode === 'snapshot';
    });
    tools.rejoin(name);
    const step = yield* within(tools, 10, (it) => it.name === name && replacesTail(it));
    if (step === undefined) continue;
    tools.reached('crash just after a snapshot replaced a tail');
    if (random.chance(1, 2)) sim.actor(name).killAfterEffects(random.below(4));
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
 * With that loss the one that lags may be needed for each quorum, before it has the snapshot. Best
 * is one that is to become a voter, and learns the log: it will never know enough.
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
    if (changes !== undefined && victim !== undefined && tools.losePermanently(victim)) {
      sim.after(random.below(3000), () => sim.kill(victim));
      tools.reached('node lost for good while members change, another behind the log');
    }
    tools.rejoin(behind);
  }
}

function isChanging(context: RaftContext): boolean {
  const { leader } = context;
  return leader !== null && (leader.change !== null || isJoint(configurationOf(context)));
}

/** Who learns the log, to become a voter. */
function newcomers(context: RaftContext): readonly string[] {
  const { voters = [] } = context.leader?.change?.membership ?? {};
  return voters.filter((id) => !configurationOf(context).voters.includes(id));
}

/** The target dies before it is called, and comes back when the leader has given it up. */
function* crashTransferTarget(tools: ScriptTools, { name, after }: Step): Script<string> {
  const target = after.context.leader?.transfer?.target ?? '';
  tools.sim.after(0, () => tools.sim.kill(target));
  yield* within(tools, 3, (it) => {
    return it.name === name && it.after.context.leader?.transfer == null;
  });
  tools.revive(target);
  return target;
}

/** A call to campaign comes again when its receiver has no vote any more, in the same term. */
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
    if (received !== undefined) tools.reached('node without a vote called to campaign');
  }
}

const ALL = {
  'the call to campaign comes late': lateTimeoutNow,
  'a snapshot has two authors': snapshotFromTwoLeaders,
  'a snapshot replaces a tail': replacedTail,
  'a node is lost while members change': lossInChange,
  'who has no vote is called to campaign': timeoutNowToNonVoter,
} as const satisfies Readonly<Record<string, (tools: ScriptTools) => Script>>;

export type FaultScriptName = keyof typeof ALL;

export const FAULT_SCRIPTS = Object.keys(ALL) as readonly FaultScriptName[];

/** The proposals that come in crowds have an author of their own. */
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
      isolate: (victim) => forLinks(nodes, victim, (from, to) => sim.network.cut(from, to)),
      rejoin: (victim) => forLinks(nodes, victim, (from, to) => sim.network.mend(from, to)),
      repeatTimeoutNow: (to) => {
        const call = calls.get(to);
        if (call !== undefined) sim.repeat(call, 0);
      },
      burst: (to, count) => {
        for (let at = 0; at < count; at++) sendProposal(burst, to, ++correlation);
      },
    });
    this.#script.next();
  }

  /** Called after every step, before its effects are performed. */
  observe(step: Step): void {
    if (!this.#isOver && step.before !== undefined) this.#script.next(step);
  }

  /** Nothing more is spoiled. */
  stop(): void {
    this.#isOver = true;
  }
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
