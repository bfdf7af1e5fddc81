import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import ts from 'typescript';
import {
  ActorSystem,
  RaftCluster,
  startDurable,
  startStore,
  visualize,
} from '../../src/entry/lazy.js';
import { ROOT } from '../installation/forms.js';
import { machines } from '../store/remote/orders.js';

/** These results are Node.js objects, or parts that only their owner may close. */
const NOT_HANDLES = /\.(list|channel|disk)$|^Servers|^SimDisk|\.storeOf/;

/** The results of the exported functions and classes, and of the methods of those results. */
function publicResults(): Map<ts.Type, string> {
  const { exports } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const files = Object.values<{ types?: string }>(exports).flatMap(({ types }) =>
    types ? join(ROOT, types) : [],
  );
  const program = ts.createProgram(files, { module: ts.ModuleKind.NodeNext, types: ['node'] });
  const checker = program.getTypeChecker();
  const results = new Map<ts.Type, string>();
  const seen = new Set<unknown>();
  const visit = (symbol: ts.Symbol, path: string): void => {
    const declaration = symbol.declarations?.[0];
    if (!declaration?.getSourceFile().fileName.startsWith(join(ROOT, 'dist'))) return;
    if (seen.has(declaration)) return;
    seen.add(declaration);
    const type = checker.getTypeOfSymbol(symbol);
    const constructors = type.getConstructSignatures();
    if (constructors.length > 0)
      for (const it of type.getProperties()) visit(it, `${path}.${it.name}`);
    for (const signature of [...type.getCallSignatures(), ...constructors]) {
      const result = checker.getAwaitedType(signature.getReturnType())?.getNonNullableType();
      if (result !== undefined && !NOT_HANDLES.test(path)) results.set(result, path);
      for (const it of result?.getProperties() ?? []) visit(it, `${path}().${it.name}`);
    }
  };
  for (const file of files) {
    const module = checker.getSymbolAtLocation(program.getSourceFile(file) as ts.Node) as ts.Symbol;
    for (const it of checker.getExportsOfModule(module)) visit(it, it.name);
  }
  return results;
}

test('await using: every public handle that can be closed or released is disposable', async (t) => {
  const has = (type: ts.Type, name: RegExp) =>
    type.getProperties().some((it) => name.test(it.name));
  const handles = [...publicResults()].filter(([type]) =>
    has(type, /^(close|release|resign|unsubscribe|return)$/),
  );
  t.ok(handles.length >= 14, `${handles.length} handles`);
  t.same(
    handles.filter(([type]) => !has(type, /^__@(asyncD|d)ispose/)).map(([, path]) => path),
    [],
  );
});

test('await using: locks and leaderships are released, also twice or after a close', async (t) => {
  await using store = await startStore({ replicas: 1, memory: true });
  await using clerk = store.clerk();
  const [lock, election, ttlMs] = [clerk.lock('job'), clerk.election('boss'), 3_600_000];
  for (const end of ['scope', 'by hand', 'close']) {
    await using held = await lock.tryAcquire({ ttlMs });
    await using leadership = await election.campaign({ value: 'ann', ttlMs });
    t.ok(held && leadership.isLeading);
    if (end === 'by hand') await Promise.all([held?.release(), leadership.resign()]);
    if (end === 'close') await store.close();
  }
});

test('await using: a watch ends', async (t) => {
  await using store = await startStore({ replicas: 1, memory: true });
  const changes = store.clerk().watch();
  {
    await using watch = changes;
    t.match(await watch.next(), { value: { type: 'synced' } });
  }
  t.match(await changes.next(), { done: true });
});

test('await using: subscriptions, streams and the visualizer end', async (t) => {
  await using durable = await startDurable({ replicas: 1, machines, memory: true });
  await using system = await ActorSystem.start();
  await using raft = await RaftCluster.start({ nodes: 1, memory: true });
  const ledger = await durable.create('ledger', '0');
  const [stream, visualizer] = [raft.applied('n1'), await visualize(system)];
  const counts: number[] = [];
  {
    await using _subscription = ledger.subscribe(({ context }) => counts.push(context.count));
    await using _stream = stream;
    await using _visualizer = visualizer;
  }
  await ledger.send({ type: 'add', number: 1 });
  t.notOk(counts.includes(1));
  t.match(await stream.next(), { done: true });
  await t.rejects(fetch(visualizer.address));
});
