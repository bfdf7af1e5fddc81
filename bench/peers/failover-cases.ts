/** The faults of `bench failover`, and the hiccups that precede some of them. */
import type { ChildProcess } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { writeOnce } from '../load/connection.js';
import type { Deployment } from '../systems/deployments.js';
import type { Sandbox } from '../systems/sandbox.js';
import { startWriter } from './steady-writer.js';

export type Fault = 'thread' | 'SIGKILL' | 'SIGTERM' | 'SIGSTOP';

export interface FailoverCase {
  /** The case in the names of rows. */
  readonly name: string;
  /** The case in the table. */
  readonly label: string;
  readonly fault: Fault;
  /** The trials also measure the election time. */
  readonly timesElection?: boolean;
  /** Runs before each trial. The trial's client then starts with the fault. */
  readonly hiccup?: (deployment: Deployment, sandbox: Sandbox) => Promise<void>;
  /** The leader thaws as soon as writes have resumed, so its followers learn the delay. */
  readonly isShortFreeze?: boolean;
  /** The client is a remote clerk, and is connected to the server that fails. */
  readonly isOwnServer?: boolean;
}

/** Followers learn the leader's timing from traffic, so a freeze comes after this much of it. */
export const WARM_UP_MS = 1200;
const PAUSE = { ms: 400, idleMs: 15_000 };
/** Followers forget a pause after 14 s, so a short freeze is the only one that they remember. */
const SHORT_FREEZE = { idleBeforeMs: 14_000, writeAfterMs: 1000 };
const SLOW_SYNC = { ms: 2000, idleMs: 10_000 };
const STALLED_SYNC = fileURLToPath(new URL('./stalled-sync.cjs', import.meta.url));

/** Pauses the leader during writes, which continue for `afterMs`. */
async function pauseLeader(deployment: Deployment, afterMs: number, signal: AbortSignal) {
  const { ports, processes, connect } = deployment;
  const leader = await deployment.ready();
  const writer = startWriter(() => connect(ports[(leader + 1) % ports.length] as number));
  try {
    await sleep(WARM_UP_MS, undefined, { signal });
    processes[leader]?.kill('SIGSTOP');
    await sleep(PAUSE.ms, undefined, { signal });
    processes[leader]?.kill('SIGCONT');
    await sleep(afterMs, undefined, { signal });
  } finally {
    writer.close();
  }
}

async function pauseThenIdle(deployment: Deployment, { signal }: Sandbox): Promise<void> {
  await pauseLeader(deployment, 0, signal);
  await sleep(PAUSE.idleMs, undefined, { signal });
}

async function idleThenPause(deployment: Deployment, { signal }: Sandbox): Promise<void> {
  await sleep(SHORT_FREEZE.idleBeforeMs, undefined, { signal });
  await pauseLeader(deployment, SHORT_FREEZE.writeAfterMs, signal);
}

/** Returns the environment variables that let `stallOneSync` stall the servers that have them. */
export function stallableIn(sandbox: Sandbox): NodeJS.ProcessEnv {
  return {
    STALL_FOLDER: sandbox.directory(),
    STALL_MS: String(SLOW_SYNC.ms),
    NODE_OPTIONS: `--require ${JSON.stringify(STALLED_SYNC)}`,
  };
}

async function stallOneSync(deployment: Deployment, sandbox: Sandbox): Promise<void> {
  const { ports, processes, connect } = deployment;
  const leader = await deployment.ready();
  const { pid } = processes[(leader + 1) % ports.length] as ChildProcess;
  const trigger = join(sandbox.environment['STALL_FOLDER'] as string, String(pid));
  writeFileSync(trigger, '');
  await sandbox.until("the follower's slow sync", async () => {
    if (!existsSync(trigger)) return;
    await writeOnce(connect, ports[leader] as number);
    throw new Error('the follower has not synced');
  });
  await sleep(SLOW_SYNC.ms + SLOW_SYNC.idleMs, undefined, { signal: sandbox.signal });
}

export const CASES = {
  thread: { name: 'thread', label: 'thread dies (one process)', fault: 'thread' },
  killed: { name: 'SIGKILL', label: 'killed (SIGKILL)', fault: 'SIGKILL', timesElection: true },
  busy: { name: 'SIGKILL when busy', label: 'killed, half of the cores busy', fault: 'SIGKILL' },
  stopped: { name: 'SIGTERM', label: 'stopped (SIGTERM)', fault: 'SIGTERM' },
  frozen: { name: 'SIGSTOP', label: 'frozen (SIGSTOP)', fault: 'SIGSTOP', timesElection: true },
  frozenBusy: {
    name: 'SIGSTOP when busy',
    label: 'frozen, half of the cores busy',
    fault: 'SIGSTOP',
  },
  afterPause: {
    name: 'SIGSTOP after a pause',
    label: `frozen, ${PAUSE.idleMs / 1000} s after a pause of ${PAUSE.ms} ms`,
    fault: 'SIGSTOP',
    hiccup: pauseThenIdle,
  },
  afterShortFreeze: {
    name: 'SIGSTOP after a short freeze',
    label: `frozen, ${SHORT_FREEZE.writeAfterMs / 1000} s after a freeze of ${PAUSE.ms} ms`,
    fault: 'SIGSTOP',
    hiccup: idleThenPause,
  },
  afterSlowSync: {
    name: 'SIGSTOP after a slow sync',
    label: `frozen, ${SLOW_SYNC.idleMs / 1000} s after a sync of ${SLOW_SYNC.ms / 1000} s`,
    fault: 'SIGSTOP',
    hiccup: stallOneSync,
  },
  again: {
    name: 'SIGSTOP again',
    label: 'frozen, each new leader in turn',
    fault: 'SIGSTOP',
    isShortFreeze: true,
  },
  ownServer: {
    name: "SIGSTOP of a clerk's server",
    label: "frozen, a remote clerk's own server",
    fault: 'SIGSTOP',
    isOwnServer: true,
  },
} as const satisfies Record<string, FailoverCase>;
