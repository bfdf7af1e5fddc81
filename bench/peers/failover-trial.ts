/** One trial of `bench failover`: fails the leader, and times the election and the write gap. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { stream } from '../../src/runtime/random/prng.js';
import { ConclaveError } from '../../src/runtime/support/errors.js';
import type { RunContext } from '../framework/benchmark.js';
import { connectClerk } from '../store/client.js';
import type { Deployment } from '../systems/deployments.js';
import { stop } from '../systems/sandbox.js';
import { electionMsIn, recordLogs } from './election-log.js';
import { type FailoverCase, type Fault, WARM_UP_MS } from './failover-cases.js';
import { longestGap, type SteadyWriter, startWriter, WRITE_EVERY_MS } from './steady-writer.js';

/** The client writes for this long before a fault, unless the followers need a warm-up. */
const BEFORE_MS = 400;
/** A trial continues for this long after writes resume, in case they stop again. */
const AFTER_MS = 200;
/**
 * A leader stays frozen for this long after its trial, so that the freeze outlasts an election
 * timeout. Followers take a shorter freeze for a pause, and wait longer the next time.
 */
const FROZEN_MS = 400;
/** A thawed leader gets this long to step down, because it would drop a write until then. */
const THAW_MS = 100;
/** The fault comes up to this much later, so that it has a random phase to the heartbeats. */
const JITTER_MS = 100;
/** A trial fails if writes have not resumed after this time plus ten election timeouts. */
const GAP_MS_MAX = 30_000;

/** One case on one system. */
export interface Subject {
  /** The system in the names of rows. */
  readonly system: 'conclave' | 'etcd' | 'tuned etcd';
  readonly case: FailoverCase;
  readonly deployment: Deployment;
  readonly gapsMs: number[];
  /** The election times of the same trials. A trial has none if its winner logged nothing. */
  readonly electionsMs: number[];
}

/** Brings the failed leader back. */
export type Recover = () => Promise<void>;

async function command(child: ChildProcess, word: string, signal: AbortSignal): Promise<void> {
  const reply = once(child, 'message', { signal });
  child.send(word);
  await reply;
}

/** Resolves once the leader can no longer acknowledge a write. */
async function inject(fault: Fault, child: ChildProcess, signal: AbortSignal): Promise<void> {
  if (fault === 'thread') await command(child, 'kill', signal);
  else if (fault === 'SIGSTOP') child.kill(fault);
  else await stop(child, fault);
}

/** Writes through a follower, or with one clerk that was given only the leader's address. */
async function startClient(subject: Subject, leader: number): Promise<SteadyWriter> {
  const { ports, connect } = subject.deployment;
  if (subject.case.isOwnServer !== true) {
    return startWriter(() => connect(ports[(leader + 1) % ports.length] as number));
  }
  const clerk = await connectClerk(ports[leader] as number);
  const writer = startWriter(() => ({
    send: (key, value, done) => void clerk.put(key, `${value}`).then(() => done(), done),
    close: () => {},
  }));
  const close = (): void => {
    writer.close();
    void clerk.close();
  };
  return { writes: writer.writes, close };
}

/** Injects the fault, and resolves with the longest gap once writes have resumed. */
async function measureGap(
  subject: Subject,
  child: ChildProcess,
  { writes }: SteadyWriter,
  { signal, option }: RunContext,
): Promise<number> {
  const faultMs = performance.now();
  // The time after which a write cannot have reached the old leader.
  let downMs = Infinity;
  const injected = inject(subject.case.fault, child, signal).then(() => {
    downMs = performance.now() + WRITE_EVERY_MS;
  });
  const limitMs = GAP_MS_MAX + 10 * option('to');
  while (performance.now() - faultMs < limitMs) {
    await Promise.race([
      sleep(20, undefined, { signal }),
      ...(downMs < Infinity ? [] : [injected]),
    ]);
    const resumedMs = writes.find(({ sentMs }) => sentMs > downMs)?.doneMs ?? Infinity;
    // Only an acknowledgement ends the trial, so that a second gap is measured in full.
    const isOver = (writes.at(-1)?.doneMs ?? 0) > resumedMs + AFTER_MS;
    if (isOver) return longestGap(writes, faultMs, performance.now());
  }
  const failure = `${subject.system} did not resume writes within ${limitMs / 1000} s`;
  const advice = 'Try again on an idle machine.';
  throw new ConclaveError('TIMEOUT', `${failure}: ${subject.case.label}. ${advice}`);
}

/** Fails the leader, and adds the trial's times to the subject's results. */
export async function runTrial(subject: Subject, context: RunContext): Promise<Recover> {
  const { deployment, gapsMs } = subject;
  const { name, fault, hiccup, isShortFreeze } = subject.case;
  const { signal, seed, run } = context;
  // After a hiccup, nothing may write before the fault: the followers would learn from it.
  const leader = await (hiccup === undefined ? deployment.ready() : deployment.leader());
  const child = deployment.processes[leader] as ChildProcess;
  const writer = await startClient(subject, leader);
  try {
    if (hiccup === undefined) {
      const jitterMs = stream(seed, `failover ${run} ${name} ${gapsMs.length}`).below(JITTER_MS);
      const learnsTiming = fault === 'SIGSTOP' && subject.system === 'conclave';
      await sleep((learnsTiming ? WARM_UP_MS : BEFORE_MS) + jitterMs, undefined, { signal });
    }
    // A restarted server can take over the leadership. The fault would then hit a follower.
    if (hiccup === undefined && (await deployment.leader()) !== leader) return async () => {};
    const stopRecording = recordLogs(subject.case.timesElection ? deployment.processes : []);
    // The logs have the time of the system clock. `measureGap` sends the signal synchronously.
    const signalUnixMs = Date.now();
    gapsMs.push(await measureGap(subject, child, writer, context));
    const electionMs = electionMsIn(stopRecording(), signalUnixMs);
    if (electionMs !== undefined) subject.electionsMs.push(electionMs);
  } finally {
    writer.close();
  }
  return async () => {
    if (fault === 'thread') return command(child, 'restart', signal);
    if (fault !== 'SIGSTOP') {
      deployment.restart(leader);
      await deployment.ready();
      return;
    }
    if (isShortFreeze !== true) await sleep(FROZEN_MS, undefined, { signal });
    child.kill('SIGCONT');
    await sleep(THAW_MS, undefined, { signal });
    await deployment.ready();
  };
}
