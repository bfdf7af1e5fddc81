/**
 * Corrupts each kind of file of a data directory in each way. The store must keep every
 * acknowledged write, or refuse to start and change nothing. The system suite runs a sample.
 */

import { existsSync, readdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { t as file, type Test } from 'tap';
import { recover } from '../../../src/entry/lazy.js';
import { directoryNameOf } from '../../../src/runtime/storage/directory/data-directory.js';
import { KvStore } from '../../../src/services/kv/kv-store.js';
import { type OpenStoreOptions, openStore } from '../../../src/store/store.js';
import { localAccess } from '../../../src/store/store-access.js';
import { Telemetry } from '../../../src/store/telemetry/telemetry.js';
import { HAS_REPEATS, HAS_SAMPLE, repeatTest, scaledTest } from '../../repeats.js';
import { rotation } from '../../rotation.js';
import { freePorts } from '../../store/bootstrap/fleet.js';
import { until } from '../../until.js';
import { ALL_FAULTS, copyData, type FileFault, fingerprint, injectFault } from './file-faults.js';

file.setTimeout(0);

const KV = {
  name: 'kv',
  module: new URL('../../../src/services/kv/kv-replica.js', import.meta.url),
};
/** Two groups make the threads use journals. Group 1 has the only shard. */
const SIZE = { groups: 2, shards: 1, threads: 1, maxRaftState: -1 };
const REFUSAL = { code: /^DATA_(CORRUPT|MISSING)$/, message: /restore a backup/ };
const REBUILT_FILES = ['shards.json', 'cluster.json', 'sessions.json'];
const SAMPLE = [
  'one server, clean stop: last segment is cut at a boundary',
  'one server, kill: first segment is missing',
  'one server, kill: shards.json is changed in one bit',
  'one server, kill: conclave-data.json is missing',
  'cluster, kill: snapshot is changed in one bit',
  'cluster, kill: server.json is missing',
  'cluster: three JSON files are garbage',
];

const isInTurn = HAS_REPEATS ? rotation(file, 4) : () => false;

/** `CASES` selects cases by a regular expression. */
function isWanted(name: string, isRepeat = HAS_REPEATS): boolean {
  const { CASES } = process.env;
  if (CASES !== undefined) return new RegExp(CASES).test(name);
  return SAMPLE.some((it) => name.startsWith(it)) ? HAS_SAMPLE : isRepeat;
}

function open(options: OpenStoreOptions) {
  return openStore(KV, { ...SIZE, ...options }, async (it) => {
    return { store: new KvStore(localAccess(it, await it.started)), replicas: it.replicas };
  });
}

type Server = Awaited<ReturnType<typeof open>>;

/** A store whose server `a` has the replica to corrupt. The last replica lacks the last write. */
class Deployment {
  readonly root: string;
  readonly names: readonly string[];
  readonly dataDir: string;
  readonly ports: readonly number[];
  nodes: readonly string[] = [];
  warnings = '';

  constructor(root: string, ports: readonly number[]) {
    this.root = root;
    this.ports = ports;
    this.names = ports.length === 0 ? ['a'] : ['a', 'b', 'c'];
    this.dataDir = join(root, 'live', 'a');
  }

  start(name: string, options: OpenStoreOptions = {}): Promise<Server> {
    const peerPort = this.ports[this.names.indexOf(name)];
    const addresses = this.ports.map((port) => `127.0.0.1:${port}`);
    return open({
      ...options,
      dataDir: join(this.root, 'live', name),
      ...(peerPort !== undefined && { name, peerPort, join: addresses }),
      telemetry: new Telemetry({
        onLog: ({ event, message }) => {
          this.warnings += `[${event}] ${message}\n`;
        },
      }),
    });
  }

  async run(use: (servers: readonly [Server, ...Server[]]) => Promise<void>): Promise<void> {
    const started = await Promise.allSettled(this.names.map((it) => this.start(it)));
    const servers = started.flatMap((it) => ('value' in it ? [it.value] : []));
    try {
      for (const it of started) if ('reason' in it) throw it.reason;
      await use(servers as [Server]);
    } finally {
      await Promise.all(servers.map(({ store }) => store.close()));
    }
  }

  /** Writes a snapshot and three segments, and saves the files at three moments. */
  async fill(): Promise<void> {
    const save = (name: string): void => copyData(join(this.root, 'live'), join(this.root, name));
    await this.run(async (servers) => {
      const [{ store, replicas }] = servers;
      const serverOf = (node: string): string => node.split('@')[1] ?? '';
      const nodes = store.nodes.filter((it) => it.startsWith('g1'));
      this.nodes = nodes.sort((a, b) => serverOf(a).localeCompare(serverOf(b)));
      await servers.at(-1)?.store.kill(nodes[2] as string);
      const clerk = store.clerk();
      await clerk.put('large', 'v'.repeat(1_100_000));
      const { commitIndex } = await replicas.status(await store.leader(1));
      await replicas.snapshot(nodes.slice(0, 2).filter(replicas.layout.isHere), commitIndex);
      for (const size of [1_100_000, 3_200_000]) await clerk.put('large', 'v'.repeat(size));
      save('older');
      // The journal has no copy of so large a write, and so cannot repair it.
      await clerk.put('paid', 'yes'.repeat(20_000));
      save('kill');
    });
    save('clean stop');
  }

  /** The paths of a replica's files, by their kind. */
  filesOf(stop: string, node: string): Record<string, string> {
    const folder = join('actors', directoryNameOf(node));
    const segments = this.list(stop, folder, /\.log$/);
    return {
      'first segment': segments.at(-3) as string,
      'middle segment': segments.at(-2) as string,
      'last segment': segments.at(-1) as string,
      snapshot: this.list(stop, join(folder, 'snapshots'), /snapshot$/).at(-1) as string,
      'log id': join('log-ids', basename(folder)),
    };
  }

  list(stop: string, folder: string, pattern: RegExp): string[] {
    const names = readdirSync(join(this.root, stop, 'a', folder)).filter((it) => pattern.test(it));
    return names.sort().map((it) => join(folder, it));
  }

  /** Returns false if the fault changes nothing. */
  prepare(stop: string, paths: readonly string[], fault: FileFault): boolean {
    this.warnings = '';
    copyData(join(this.root, stop), join(this.root, 'live'));
    return paths.every((it) =>
      injectFault(join(this.dataDir, it), fault, join(this.root, 'older', 'a', it)),
    );
  }
}

interface Case {
  readonly mode: string;
  readonly stop: string;
  readonly kind: string;
  readonly path: string;
  readonly fault: FileFault;
}

/**
 * In each extended run, every fault meets every kind of file after one of the two stops. A cluster
 * checks a replica's files with the same code as one server, so it runs only half as many of those.
 */
function isRepeated({ mode, stop, kind, fault }: Case): boolean {
  if (kind.startsWith('journal')) return HAS_REPEATS;
  const turn = crc32(kind) + ALL_FAULTS.indexOf(fault) + (stop === 'kill' ? 1 : 0);
  const isCovered = mode === 'cluster' && /segment|snapshot|log id/.test(kind);
  return isInTurn(turn) || (!isCovered && isInTurn(turn + 2));
}

/** `either`: the file may still be valid, or the store may not need it. */
function expectation({
  mode,
  stop,
  kind,
  fault,
}: Case): 'rebuild' | 'new file' | 'start' | 'refusal' | 'either' {
  if (kind === 'log id') {
    // One copy of the record is enough, and an older record still holds.
    return /at a boundary|one bit|older/.test(fault) ? 'either' : 'rebuild';
  }
  // The first segment ends with a small batch, which the journal may write again.
  if (stop === 'kill' && kind === 'first segment' && /cut|zeroed|bit/.test(fault)) return 'either';
  if (/segment|snapshot/.test(kind)) return 'rebuild';
  // In this short file, the bit is in the name of the checksum's field. No value changes.
  if (kind === 'sessions.json' && fault === 'changed in one bit') return 'either';
  if (kind === 'journal record') return 'start';
  // The id only keeps another store from replacing this one's backups, so a new one will do.
  if (kind === 'store-id.json') return 'start';
  // After a kill the logs are complete, and these journals look like a torn write.
  if (kind === 'journal') return /zeroed|older/.test(fault) ? 'either' : 'rebuild';
  if (fault === 'an older copy') return 'either';
  return mode === 'cluster' && REBUILT_FILES.includes(kind) ? 'new file' : 'refusal';
}

async function checkCase(t: Test, deployment: Deployment, given: Case): Promise<void> {
  const { dataDir } = deployment;
  const [victim = '', intact = ''] = deployment.nodes;
  const expected = expectation(given);
  // The replay of a journal completes the logs, and then deletes the journal.
  const files = () => fingerprint(dataDir).filter((it) => !/journal\./.test(it));
  const before = files();
  const victimFiles = fingerprint(join(dataDir, 'actors', directoryNameOf(victim)));
  try {
    if (expected === 'refusal') await (await deployment.start('a')).store.close();
    else {
      await deployment.run(async ([a, b = a]) => {
        const isRebuilt = /was rebuilt from|a new replica will replace/.test(deployment.warnings);
        if (expected !== 'either') t.equal(isRebuilt, expected === 'rebuild');
        if (expected === 'new file') t.match(deployment.warnings, /\[file_rebuilt\]/);
        if (isRebuilt) {
          const notice = new RegExp(
            `replica_rebuilt.* stay in (.*${directoryNameOf(victim)}.*) until`,
          );
          await until(async () => notice.test(deployment.warnings));
          const [, kept = ''] = notice.exec(deployment.warnings) ?? [];
          if (given.stop === 'kill') t.ok(existsSync(kept));
          else t.same(fingerprint(kept), victimFiles, 'the corrupt files are kept');
        }
        await b.store.kill(intact);
        t.equal((await a.store.clerk().get('paid'))?.length, 60_000);
      });
    }
    t.not(expected, 'refusal');
  } catch (error) {
    t.match(expected, /refusal|either/, String(error));
    t.match(error, REFUSAL);
    t.match(String(error), basename(given.path));
    t.same(files(), before, 'nothing has changed');
  }
}

/** Both replicas that have the last write get the fault. */
async function checkWithoutMajority(t: Test, deployment: Deployment, given: Case): Promise<void> {
  const { stop, kind, fault, path } = given;
  const { dataDir, nodes, root } = deployment;
  const other = deployment.filesOf(stop, nodes[1] as string)[kind] as string;
  deployment.prepare(stop, [path, other], fault);
  const before = fingerprint(dataDir);
  await t.rejects(
    deployment.run(async () => {}),
    REFUSAL,
  );
  t.notOk(existsSync(join(dataDir, 'retired')));
  if (stop === 'kill') return;
  if (kind === 'last segment') {
    const { report } = await recover({ dataDir, output: join(root, `${fault}.backup`) });
    t.match(report?.groups[0]?.replica, /g1n[12]/, 'recovery uses the valid part of a log');
    t.match(report?.warnings.join(), /log of g1n1 is corrupt/);
  }
  t.same(fingerprint(dataDir), before, 'nothing has changed');
}

/** Without these files, a member would wait forever, and a recovered store would start empty. */
async function checkLostDescriptions(t: Test, deployment: Deployment): Promise<void> {
  const { dataDir } = deployment;
  const start = () => open({ dataDir }).then(({ store }) => store.close());
  deployment.prepare('clean stop', ['cluster.json'], 'missing');
  await t.rejects(start(), { code: 'DATA_MISSING', message: /cluster\.json/ });
  await recover({ dataDir, confirm: () => true });
  rmSync(join(dataDir, 'restore.backup'));
  await t.rejects(start(), { code: 'DATA_MISSING', message: /restore\.backup/ });
}

/** In a cluster, `checkCase` stops before the last of the journal's three members is replaced. */
async function checkRestartsAfterRebuild(
  t: Test,
  deployment: Deployment,
  given: Case,
): Promise<void> {
  if (expectation(given) !== 'rebuild') return;
  const retired = () =>
    readdirSync(join(deployment.dataDir, 'retired')).filter((it) => /corrupt$/.test(it));
  await deployment.run(async () => void (await until(async () => retired().length >= 3)));
  deployment.warnings = '';
  await deployment.run(([a]) => assertPaid(t, a));
  t.notMatch(deployment.warnings, /replica_(corrupt|rebuilt)/);
  t.match(retired().sort(), [/^c/, /^g1/, /^g2/, /^journal/]);
}

async function assertPaid(t: Test, { store }: Server): Promise<void> {
  t.equal((await store.clerk().get('paid'))?.length, 60_000);
}

const CLUSTER_CASES: Record<string, (t: Test, deployment: Deployment) => Promise<void>> = {
  'three JSON files are garbage': async (t, deployment) => {
    deployment.prepare('kill', REBUILT_FILES, 'garbage');
    await deployment.run(([a]) => assertPaid(t, a));
    t.equal(deployment.warnings.match(/\[file_rebuilt\]/g)?.length, 3);
    t.equal(readdirSync(join(deployment.dataDir, 'retired')).length, 3);
  },
  'a server moves, and the copy of its log is cut short': async (t, original) => {
    const ports = [...(await freePorts(1)), ...original.ports.slice(1)];
    const deployment = new Deployment(original.root, ports);
    const files = original.filesOf('clean stop', original.nodes[0] as string);
    deployment.prepare('clean stop', [files['last segment'] as string], 'cut at a boundary');
    await deployment.run(async ([a, b]) => {
      await until(async () => /has moved.*replica_rebuilt/s.test(deployment.warnings));
      await b?.store.kill(original.nodes[1] as string);
      await assertPaid(t, a);
    });
  },
  'only the version and the identity are left': async (t, deployment) => {
    deployment.prepare('kill', ['shards.json', 'sessions.json'], 'missing');
    for (const it of ['actors', 'log-ids'])
      rmSync(join(deployment.dataDir, it), { recursive: true });
    await deployment.run(async ([a]) => {
      await until(async () => deployment.warnings.match(/replica_rebuilt/g)?.length === 3);
      await assertPaid(t, a);
    });
  },
  'without a majority, nothing is rebuilt': async (t, deployment) => {
    const [journal = ''] = deployment.list('kill', join('actors', 'journal.0'), /\.log$/);
    // A member counts each start in `server.json`.
    const files = () => fingerprint(deployment.dataDir).filter((it) => !it.startsWith('server'));
    for (const [stop, path] of [
      ['kill', journal],
      ['clean stop', 'shards.json'],
    ] as const) {
      deployment.prepare(stop, [path], 'garbage');
      const before = files();
      await t.rejects(deployment.start('a'), { code: 'DATA_CORRUPT', message: /no majority/i });
      t.same(files(), before);
    }
  },
  'a lost sessions.json is not rebuilt with another TTL': async (t, deployment) => {
    const refuses = (name: string, message: RegExp) => {
      const started = deployment.start(name, { sessionTtlMs: 1000 });
      return t.rejects(
        started.then(({ store }) => store.close()),
        { code: 'DATA_MISSING', message },
      );
    };
    deployment.prepare('clean stop', ['sessions.json'], 'missing');
    const others = await Promise.all([deployment.start('b'), deployment.start('c')]);
    await refuses('a', /runs with sessionTtlMs: \d+, and this server with sessionTtlMs: 1000/);
    await Promise.all(others.map(({ store }) => store.close()));
    rmSync(join(deployment.root, 'live', 'b', 'sessions.json'));
    await Promise.all(['a', 'b'].map((name) => refuses(name, /No majority.*write \{"version/)));
  },
  "the error's steps replace a server without its identity": async (t, deployment) => {
    deployment.prepare('kill', ['server.json'], 'garbage');
    await t.rejects(deployment.start('a'), { message: /aside, start .* admin replace NAME NAME/ });
    rmSync(deployment.dataDir, { recursive: true });
    const [b, c] = await Promise.all([deployment.start('b'), deployment.start('c')]);
    t.teardown(() => Promise.all([b.store.close(), c.store.close()]));
    const [a] = await Promise.all([deployment.start('a'), b.store.admin().replace('a', 'a')]);
    t.teardown(() => a.store.close());
    await until(async () => !b.store.nodes.some((it) => /[123]@a$/.test(it)));
    await b.store.close();
    await assertPaid(t, a);
  },
};

repeatTest('the only member of a cluster does not wait for peers to rebuild a file', async (t) => {
  const [peerPort] = (await freePorts(1)) as [number];
  const options = { dataDir: t.testdir(), peerPort, join: [`127.0.0.1:${peerPort}`] };
  const start = () => open(options).then(({ store }) => store.close());
  await start();
  rmSync(join(options.dataDir, 'sessions.json'));
  await t.rejects(start(), { code: 'DATA_MISSING', message: /directory\. Put .* write \{/ });
  rmSync(join(options.dataDir, 'shards.json'));
  await t.rejects(start(), { code: 'DATA_MISSING', message: /shards\.json.*directory: put/ });
});

for (const mode of ['one server', 'cluster']) {
  scaledTest(`corrupt files: ${mode}`, async (t) => {
    const deployment = new Deployment(t.testdir(), await freePorts(mode === 'cluster' ? 3 : 0));
    await deployment.fill();
    if (mode === 'cluster' && HAS_SAMPLE) await checkLostDescriptions(t, deployment);
    for (const [title, check] of Object.entries(mode === 'cluster' ? CLUSTER_CASES : {})) {
      if (isWanted(`cluster: ${title}`)) await t.test(title, (t) => check(t, deployment));
    }
    for (const stop of ['clean stop', 'kill']) {
      const files = deployment.filesOf(stop, deployment.nodes[0] as string);
      for (const name of deployment.list(stop, '.', /\.json$/)) files[name] = name;
      if (stop === 'kill') {
        const [journal] = deployment.list(stop, 'actors', /^journal/);
        files['journal record'] = join('log-ids', 'journal.0.members');
        files['journal'] = deployment.list(stop, journal as string, /\.log$/).at(-1) as string;
      }
      const cases = Object.entries(files).flatMap(([kind, path]) => {
        return ALL_FAULTS.map((fault) => ({ mode, stop, kind, path, fault }));
      });
      for (const given of cases) {
        const name = `${mode}, ${stop}: ${given.kind} is ${given.fault}`;
        if (
          !isWanted(name, isRepeated(given)) ||
          !deployment.prepare(stop, [given.path], given.fault)
        )
          continue;
        await t.test(name, async (t) => {
          await checkCase(t, deployment, given);
          const hasSecond = mode === 'one server' && expectation(given) === 'rebuild';
          if (given.kind === 'journal') await checkRestartsAfterRebuild(t, deployment, given);
          else if (hasSecond) await checkWithoutMajority(t, deployment, given);
        });
      }
    }
  });
}
