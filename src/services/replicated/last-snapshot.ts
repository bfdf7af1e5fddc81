/**
 * Snapshots a user's state machine when it closes. The next start then replays nothing, so an edit
 * of the code cannot change the effects of acknowledged operations.
 */
import { once } from 'node:events';
import { abortable } from '../../runtime/support/aborted.js';
import { messageOf } from '../../runtime/support/errors.js';
import { clearTimeout, setTimeout, sleep } from '../../runtime/support/timers.js';
import { timeWithDisk } from '../../store/clients/disk-time.js';
import type { Replicas } from '../../store/replicas/replicas.js';
import { SELF_CHECK } from '../../store/replicas/thread/replica-node.js';
import type { Store } from '../../store/store.js';
import type { CodeRecord } from './code-record.js';
import { resultOf } from './plain-machine.js';
import { CHECK_SNAPSHOT } from './snapshot-check.js';

/** `close()` waits this long for the snapshots, or longer where disks are slow. */
const LAST_SNAPSHOT_MS = 10_000;
/** How long a replica waits for other servers to send it the last committed operation. */
const CATCH_UP_MS = 2_000;
const POLL_MS = 10;

const SNAPSHOT_ADVICE =
  'Make snapshot() return the whole state as data, and make restore() rebuild the state from it, ' +
  'including class instances';

interface Closing {
  readonly store: Store;
  /** The replicas of the state machine, on all servers. */
  readonly nodes: readonly string[];
  readonly record: CodeRecord;
  /** False if the existing snapshots already cover every operation. */
  readonly mayReplay: boolean;
  /** The source of the warning. */
  readonly actor: string;
}

/** Never rejects. If a snapshot is missing, it warns, and the next start replays the log. */
export async function closeWithSnapshot(closing: Closing): Promise<void> {
  const { store, record, mayReplay, actor } = closing;
  const { replicas } = store;
  const { layout } = replicas;
  const snapshot = layout.nodes.every(layout.isHere) ? snapshotGroup : snapshotPart;
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), timeoutOf(replicas));
  try {
    if (mayReplay) await abortable('it', timeout.signal, () => snapshot(closing));
    record.write(true);
  } catch (error) {
    const why = timeout.signal.aborted ? 'it took too long' : messageOf(replicas.crash ?? error);
    const [what, next] = ['close() took no complete snapshot', 'The next start replays the log.'];
    // The reason may quote the state or an exception of the user's code, so the log omits it.
    const logged = { message: `${what}; onEvent has the reason. ${next}` };
    replicas.warn(actor, `${what}: ${why}. ${next}`, 'warn', logged);
  } finally {
    clearTimeout(timer);
  }
}

/** Has every running replica snapshot up to the leader's last entry. */
export async function snapshotWholeLog(
  replicas: Replicas,
  nodes: readonly string[],
): Promise<void> {
  const { lastIndex } = await replicas.status(await replicas.leader(nodes));
  // Only its own server knows whether a replica was killed, so the others must answer first.
  const { answers } = await replicas.survey(nodes.filter((it) => !replicas.layout.isHere(it)));
  const running = nodes.filter((it) => replicas.layout.isHere(it) || answers.has(it));
  await replicas.snapshot(running, lastIndex);
}

/**
 * Snapshots a store that runs entirely here. A replica without the snapshot would replay its log at
 * the next start, so dead and disconnected replicas are restarted or reconnected first.
 */
async function snapshotGroup({ store, nodes, record }: Closing): Promise<void> {
  const { replicas } = store;
  const { network } = replicas.system;
  const deadNodes = () => nodes.filter(replicas.isDead);
  network.heal();
  for (const name of network.names) network.connect(name);
  // A restart imports the module again, and would replay the log with the edited code.
  if (record.isCodeUnchanged)
    await Promise.allSettled(deadNodes().map((it) => replicas.restart(it)));
  const dead = deadNodes();
  if (2 * dead.length < nodes.length) {
    const client = store.client();
    const checked = client.shard(0).result('read', CHECK_SNAPSHOT, resultOf, timeoutOf(replicas));
    assertSnapshotWorks(await checked.finally(() => client.close()));
    await snapshotWholeLog(replicas, nodes);
  }
  const missing = new Set([...dead, ...deadNodes()]);
  if (missing.size > 0) throw new Error(`replicas are not running (${[...missing].join(', ')})`);
}

/** Snapshots this server's part of a group. That needs no leader: the last server has none. */
async function snapshotPart({ store: { replicas }, nodes }: Closing): Promise<void> {
  const { answers } = await replicas.survey(nodes);
  const upTo = Math.max(0, ...[...answers.values()].map(({ commitIndex }) => commitIndex));
  for (const node of nodes.filter(replicas.layout.isHere)) {
    if (replicas.isDead(node)) throw new Error(`replicas are not running (${node})`);
    for (let ms = 0; (await replicas.status(node)).commitIndex < upTo; ms += POLL_MS) {
      if (ms > CATCH_UP_MS) throw new Error(`'${node}' is behind the other replicas`);
      await sleep(POLL_MS);
    }
    assertSnapshotWorks((await once(replicas.post(node, SELF_CHECK), 'message'))[0]);
    await replicas.snapshot([node]);
  }
}

function timeoutOf({ capacity }: Replicas): number {
  return timeWithDisk(LAST_SNAPSHOT_MS, capacity?.syncMicros ?? 0);
}

/** Warns and throws if a snapshot would lose state that the log still has. */
function assertSnapshotWorks(problem: unknown): void {
  if (problem === null) return;
  const why = `${String(problem)}. ${SNAPSHOT_ADVICE}`;
  const message = `close() kept the log instead of writing a snapshot: ${why}.`;
  process.emitWarning(message, { type: 'ConclaveWarning', code: 'CONCLAVE_SNAPSHOT' });
  throw new Error(why);
}
