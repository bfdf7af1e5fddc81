/**
 * Snapshots a user's state machine when it closes. The next start then replays nothing, so an edit
 * of the code cannot change the effects of acknowledged operations.
 */
import { hasChanged } from '../../runtime/loader/module-hash.js';
import { abortable } from '../../runtime/support/aborted.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { clearTimeout, setTimeout, sleep } from '../../runtime/support/timers.js';
import { timeWithDisk } from '../../store/clients/disk-time.js';
import type { Replicas } from '../../store/replicas/replicas.js';
import type { Store } from '../../store/store.js';
import type { CodeRecord } from './code-record.js';
import { SNAPSHOT_ADVICE, SNAPSHOT_WARNING, type SnapshotChecker } from './snapshot-checker.js';

/** `close()` waits this long for the snapshots, or longer where disks are slow. */
const LAST_SNAPSHOT_MS = 10_000;
/** How long a replica waits for other servers to send it the last committed operation. */
const CATCH_UP_MS = 2_000;
const POLL_MS = 10;

interface Closing {
  readonly store: Store;
  /** The replicas of the state machine, on all servers. */
  readonly nodes: readonly string[];
  readonly record: CodeRecord;
  readonly checker: SnapshotChecker;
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
    record.write({ isSnapshotted: true });
  } catch (error) {
    const why = timeout.signal.aborted ? 'it took too long' : messageOf(replicas.crash ?? error);
    const what = 'close() took no complete snapshot';
    const next = 'The next start replays the log, and needs the same code.';
    // The reason may quote the state or an exception of the user's code, so the log omits it.
    const logged = { message: `${what}; onEvent has the reason. ${next}` };
    replicas.warn(actor, `${what}: ${why}. ${next}`, 'warn', logged);
  } finally {
    clearTimeout(timer);
  }
}

/** Has every running replica snapshot up to the leader's last entry. Rejects with `APP`. */
export function snapshotNow(
  replicas: Replicas,
  nodes: readonly string[],
  checker: SnapshotChecker,
): Promise<void> {
  return snapshotWholeLog(replicas, nodes, async (node) => {
    const problem = await checker.problemOf(node);
    if (problem === null) return;
    const message = `the replicas kept their logs, because ${problem}. ${SNAPSHOT_ADVICE}`;
    throw new ConclaveError('APP', message);
  });
}

/** `check` gets a running replica of this server, if there is one. */
async function snapshotWholeLog(
  replicas: Replicas,
  nodes: readonly string[],
  check: (node: string) => Promise<void>,
): Promise<void> {
  const leader = await replicas.leader(nodes);
  const { lastIndex } = await replicas.status(leader);
  const local = [leader, ...nodes].find((it) => replicas.layout.isHere(it) && !replicas.isDead(it));
  if (local !== undefined) {
    // A new leader may not have applied its log yet. The snapshot below waits for a slower replica.
    await catchesUp(replicas, local, lastIndex, timeoutOf(replicas));
    await check(local);
  }
  // Only its own server knows whether a replica was killed, so the others must answer first.
  const { answers } = await replicas.survey(nodes.filter((it) => !replicas.layout.isHere(it)));
  const running = nodes.filter((it) => replicas.layout.isHere(it) || answers.has(it));
  await replicas.snapshot(running, lastIndex);
}

/**
 * Snapshots a store that runs entirely here. A replica without the snapshot would replay its log at
 * the next start, so dead and disconnected replicas are restarted or reconnected first.
 */
async function snapshotGroup({ store, nodes, record, checker }: Closing): Promise<void> {
  const { replicas } = store;
  const { network } = replicas.system;
  const deadNodes = () => nodes.filter(replicas.isDead);
  network.heal();
  for (const name of network.names) network.connect(name);
  // A restart imports the module again, and would replay the log with the edited code.
  if (!(await hasChanged(record.hash)))
    await Promise.allSettled(deadNodes().map((it) => replicas.restart(it)));
  const dead = deadNodes();
  if (2 * dead.length < nodes.length) {
    await snapshotWholeLog(replicas, nodes, (node) => assertSnapshotWorks(checker, node));
  }
  const missing = new Set([...dead, ...deadNodes()]);
  if (missing.size > 0) throw new Error(`replicas are not running (${[...missing].join(', ')})`);
}

/** Snapshots this server's part of a group. That needs no leader: the last server has none. */
async function snapshotPart({ store: { replicas }, nodes, checker }: Closing): Promise<void> {
  const { answers } = await replicas.survey(nodes);
  const upTo = Math.max(0, ...[...answers.values()].map(({ commitIndex }) => commitIndex));
  for (const node of nodes.filter(replicas.layout.isHere)) {
    if (replicas.isDead(node)) throw new Error(`replicas are not running (${node})`);
    if (!(await catchesUp(replicas, node, upTo, CATCH_UP_MS))) {
      throw new Error(`'${node}' is behind the other replicas`);
    }
    await assertSnapshotWorks(checker, node);
    await replicas.snapshot([node]);
  }
}

/** Whether the replica learns within `limitMs` that the entry `index` is committed. */
async function catchesUp(
  replicas: Replicas,
  node: string,
  index: number,
  limitMs: number,
): Promise<boolean> {
  for (let ms = 0; (await replicas.status(node)).commitIndex < index; ms += POLL_MS) {
    if (ms > limitMs) return false;
    await sleep(POLL_MS);
  }
  return true;
}

function timeoutOf({ capacity }: Replicas): number {
  return timeWithDisk(LAST_SNAPSHOT_MS, capacity?.syncMicros ?? 0);
}

/** Warns and throws if a snapshot would lose state that the log still has. */
async function assertSnapshotWorks(checker: SnapshotChecker, node: string): Promise<void> {
  const problem = await checker.problemOf(node, { refusesStub: true });
  if (problem === null) return;
  const why = `${problem}. ${SNAPSHOT_ADVICE}`;
  const message = `close() kept the log instead of writing a snapshot: ${why}.`;
  process.emitWarning(message, SNAPSHOT_WARNING);
  throw new Error(why);
}
