// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/**
 * Runs a generated tree twice with the same inputs. Between its steps, one copy only restarts. The
 * other alternates between the original code and random edits of it that keep its behavior.
 */
import { deepStrictEqual, ok } from 'node:assert';
import { test } from 'tap';
import * as xstate from 'xstate';
import { stream } from '../../../src/runtime/random/prng.js';
import { childTableOf } from '../../../src/services/system/child-table.js';
import { StateLoader } from '../../../src/services/system/deploys/state-loader.js';
import { readRecord } from '../../../src/services/system/storage/records.js';
import { liveRows } from '../../../src/services/system/storage/rows.js';
import { generateTree, TREE_EVENTS } from './generated-tree.js';
import { TestHost } from './test-host.js';

const x: any = xstate;
const SEEDS = Number(process.env['SEEDS'] ?? 8);
const STEPS = 12;
const LONG_MS = 1_000_000;
const EDITS = ['none', 'field', 'timer', 'state', 'child'] as const;
type Edit = (typeof EDITS)[number];

const extra = x.createMachine({ context: ({ input }: any) => ({ input }) });

/** Applies the edit for its id to each machine of the tree. `field` is the name of a new field. */
function edited(machine: any, edits: Map<string, Edit>, field: string): any {
  const actors = Object.entries<any>(machine.implementations.actors).map(([src, logic]) => {
    return [src, logic.config?.states ? edited(logic, edits, field) : logic];
  });
  const edit = edits.get(machine.id);
  const config = edit === 'state' ? withRenamedState(machine.config) : { ...machine.config };
  if (edit === 'field')
    config.context = (args: any) => ({ ...machine.config.context(args), [field]: args.input });
  if (edit === 'timer') config.after = { [LONG_MS]: {} };
  if (edit === 'child') config.invoke = { id: 'extra', src: 'extra', input: 'own' };
  const added = edit === 'child' && { extra };
  return x.setup({ actors: { ...Object.fromEntries(actors), ...added } }).createMachine(config);
}

/** The state `s0` gets the key `first`, and keeps its id. */
function withRenamedState(config: any): any {
  const rename = (value: any, key?: string): any => {
    if (value === 's0' && (key === 'target' || key === 'initial')) return 'first';
    if (Array.isArray(value)) return value.map((it) => rename(it));
    if (value?.constructor !== Object) return value;
    return Object.fromEntries(Object.entries(value).map(([key, it]) => [key, rename(it, key)]));
  };
  const {
    states: { s0, ...states },
    ...rest
  } = rename(config);
  return { ...rest, states: { ...states, first: { ...s0, id: `${config.id}.s0` } } };
}

/** A tree in the real actor loop. */
class Copy {
  readonly trace: string[] = [];
  readonly machine: any;
  host!: TestHost;
  #keys = 0;

  constructor(seed: number) {
    const random = stream(seed, 'tree');
    const jobs = { promise: x.fromPromise(async () => {}) };
    const note = (line: string) => this.trace.push(line.replace('"first"', '"s0"'));
    this.machine = generateTree({ random: (count) => random.below(count), jobs, note });
    this.start(this.machine);
  }

  get record(): Uint8Array {
    return liveRows('me', this.host.records).get('me') as Uint8Array;
  }

  /** The running machines of the generated tree, parents first. */
  get machines(): { path: readonly string[]; snapshot: any }[] {
    const { snapshot } = this.host;
    const children = [...(childTableOf(snapshot)?.byNumber.values() ?? [])];
    const running = children.filter((it) => it.phase === 'running' && it.kind === 'machine');
    return [{ path: [], snapshot }, ...running.filter((it) => it.src !== 'extra')];
  }

  get timers(): string[] {
    const own = [...this.host.timers].filter(([, at]) => at < LONG_MS * 1000);
    return own.map(([name]) => name).sort();
  }

  /** The ids of anonymous children depend on the number of other children. */
  get state(): unknown {
    const machines = this.machines.map(({ snapshot: { machine, value, context } }) => {
      const refs = context.refs.map((it: any) => it.getSnapshot().status);
      return [machine.id, value === 'first' ? 's0' : value, context.steps, refs];
    });
    const invokes = readRecord(this.record).invokes.map((it) => [it.input, it.key]);
    const timers = this.timers.map((it) => [it.split('#')[0], this.host.timers.get(it)]);
    return [this.trace.splice(0), machines, invokes, timers.sort(), this.host.exceptions.length];
  }

  start(machine: any, record?: Uint8Array): void {
    const options = { newInvokeKey: () => `${this.#keys++}` };
    this.host = new TestHost({ machine, persist: true }, record && [record], options).settle();
  }

  step(kind: number, choice: number): void {
    const { host } = this;
    const timers = [...host.timers.keys()].filter((it) => this.timers.includes(it));
    const timer = timers.sort((a, b) => Number(host.timers.get(a)) - Number(host.timers.get(b)))[0];
    const invoke = host.invokes[choice % host.invokes.length];
    if (kind === 0 && timer !== undefined) host.receive({ type: 'timer', timer });
    else if (kind === 1 && invoke !== undefined) invoke.settle({ output: 1 });
    else host.turn({ type: TREE_EVENTS[choice % TREE_EVENTS.length] as string });
    host.settle();
  }
}

/** Deploys the edits, or with `isUndo` the original code. Returns the number of edited children. */
function deploy(copy: Copy, edits: Map<string, Edit>, field: string, { isUndo = false }): number {
  const machine = isUndo ? copy.machine : edited(copy.machine, edits, field);
  const editOf = ({ snapshot }: any) => edits.get(snapshot.machine.id);
  const [from, to] = isUndo ? ['first', 's0'] : ['s0', 'first'];
  const misfits = copy.machines.filter((it) => {
    return editOf(it) === 'child' || (editOf(it) === 'state' && it.snapshot.value === from);
  });
  const paths: string[] = [];
  const migrate = ({ path, value, context, problem }: any) => {
    paths.push(path.join('/'));
    if (!problem.includes('extra')) return { value: to, context };
    return { value, context, ...(isUndo ? { ended: ['extra'] } : { inputs: { extra: 'new' } }) };
  };
  const load = (spec: object, record = copy.record): any => {
    const options = { isDeploy: true, unixMs: () => 0 };
    return new StateLoader({ machine, persist: true, ...spec }, options).load('me', record);
  };
  deepStrictEqual('problem' in load({}), misfits.length > 0);
  const { problem, record = copy.record } = load({ migrate });
  deepStrictEqual(
    [problem, paths.sort()],
    [undefined, misfits.map((it) => it.path.join('/')).sort()],
  );
  deepStrictEqual(Object.keys(load({}, record)), ['state']);
  copy.start(machine, record);
  const count = (edit: Edit) => copy.machines.filter((it) => !isUndo && editOf(it) === edit).length;
  deepStrictEqual(copy.host.timers.size - copy.timers.length, count('timer'));
  const inputs = copy.machines.flatMap(
    (it) => it.snapshot.children.extra?.getSnapshot().context ?? [],
  );
  deepStrictEqual(inputs, Array(count('child')).fill({ input: 'new' }));
  const children = copy.machines.slice(1);
  for (const { snapshot } of children.filter((it) => !isUndo && editOf(it) === 'field')) {
    ok(typeof snapshot.context[field] === 'string', 'a new field comes from the input');
  }
  return children.filter((it) => editOf(it) !== 'none').length;
}

function compare(seed: number): number {
  const random = stream(seed, 'inputs');
  const [plain, deployed] = [new Copy(seed), new Copy(seed)];
  const ids = ['m', 'mp', 'mq', 'mpp', 'mpq', 'mqp', 'mqq'];
  let edits = new Map<string, Edit>();
  let editedChildren = 0;
  for (let step = 0; step < STEPS && plain.host.snapshot.status === 'active'; step++) {
    const isUndo = step % 2 === 1;
    if (!isUndo) edits = new Map(ids.map((id) => [id, EDITS[random.below(EDITS.length)] as Edit]));
    plain.start(plain.machine, plain.record);
    editedChildren += deploy(deployed, edits, `field${step}`, { isUndo });
    deepStrictEqual(deployed.state, plain.state);
    const [kind, choice] = [random.below(4), random.below(100)];
    for (const copy of [plain, deployed]) copy.step(kind, choice);
    deepStrictEqual(deployed.state, plain.state);
  }
  return editedChildren;
}

test('deploys: a generated tree behaves the same after edits of any of its machines', async (t) => {
  let editedChildren = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    try {
      editedChildren += compare(seed);
    } catch (error) {
      t.fail(`seed ${seed}: ${(error as Error).stack?.slice(0, 1500)}`);
    }
  }
  t.ok(editedChildren > 5 * SEEDS, `the deploys have edited ${editedChildren} running children`);
});
