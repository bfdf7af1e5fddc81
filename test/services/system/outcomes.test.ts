/** A promise whose step fails must not run again, in a named actor or in a member. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import * as xstate from 'xstate';
import { Supervisor } from '../../../src/runtime/host/supervision.js';
import { StateLoader } from '../../../src/services/system/deploys/state-loader.js';
import { encodeMessage, withRoute } from '../../../src/services/system/messaging/messages.js';
import { decodeRecord } from '../../../src/services/system/storage/records.js';
import { message, TestHost } from './test-host.js';

const x: any = xstate;
const actors = { charge: x.fromPromise(async () => {}), mail: x.fromPromise(async () => {}) };
const fail = () => JSON.parse('{');
const keep = x.assign(({ event }: any) => ({ kept: event.output ?? event.error }));
const BROKEN = { onDone: { actions: fail }, onError: { actions: fail } };
const FIXED = {
  onDone: { target: 'paid', actions: keep },
  onError: { target: 'paid', actions: keep },
};

function specOf(handlers: object, paying: object = {}, more: object = {}) {
  const invoke = { id: 'pay', src: 'charge', input: 'charge', ...handlers };
  const config = {
    id: 'm',
    initial: 'paying',
    states: { paying: { invoke, ...paying }, paid: {} },
  };
  return { machine: x.createMachine(config, { actors }), persist: true, ...more };
}

/** A named actor or a member, across starts and deploys. */
class Subject {
  /** The inputs of all invokes that have started. */
  readonly runs: unknown[] = [];
  host!: TestHost;
  /** The exception of the present incarnation. */
  error: any;
  readonly #isFamily: boolean;
  #spec: any;

  constructor(kind: string, spec: object) {
    this.#isFamily = kind === 'member';
    this.start(spec);
    const event = { type: 'create' };
    const payload = withRoute(encodeMessage('event', event), { from: 'other', to: 'me#k' });
    if (this.#isFamily) this.#run(() => this.host.receive(message(event, { payload })));
  }

  start(spec = this.#spec, { isReset = false, startMs = 0 } = {}): this {
    const supervisor = new Supervisor();
    if (isReset) supervisor.reset();
    this.#spec = spec;
    const records = this.host?.records ?? [];
    this.host = new TestHost(spec, records, { isFamily: this.#isFamily, supervisor, startMs });
    return this.#run(() => {});
  }

  retry(): this {
    if (!this.#isFamily) return this.start(this.#spec, { isReset: true });
    return this.#run(() => this.host.queries.retry?.('me#k', () => {}));
  }

  /** The promises settle in one turn, in the order of the keys. */
  settle(outcomes: Record<string, any>): this {
    return this.#run(() => {
      for (const [input, outcome] of Object.entries(outcomes)) {
        this.host.promises.get(input)?.(outcome);
      }
    });
  }

  get snapshot(): any {
    return decodeRecord(this.host.published.at(-1) as Uint8Array, this.#spec.machine).snapshot;
  }

  #run(begin: () => unknown): this {
    const { host } = this;
    this.error = undefined;
    try {
      begin();
      host.settle();
      const last = host.published.at(-1);
      if (last instanceof Error) this.error = last.cause;
    } catch (error) {
      this.error = error;
    }
    this.runs.push(...host.invokes.splice(0).map(({ input }) => input));
    return this;
  }
}

for (const kind of ['named actor', 'member']) {
  test(`outcomes: a ${kind} repeats a step that threw, and never its promise`, async (t) => {
    const outcomes = [{ output: { id: 7 } }, { output: undefined }, { error: 'declined' }];
    for (const outcome of [...outcomes, { error: undefined }]) {
      const subject = new Subject(kind, specOf(BROKEN)).settle({ charge: outcome });
      t.type(subject.error, SyntaxError);
      t.type(subject.start().error, SyntaxError);
      t.type(subject.retry().error, SyntaxError);
      const { value, context } = subject.start(specOf(FIXED)).snapshot;
      t.same([value, context.kept, subject.runs], ['paid', Object.values(outcome)[0], ['charge']]);
    }
  });

  test(`outcomes: only a retry of a ${kind} repeats an unhandled rejection`, async (t) => {
    const rejection = { charge: { error: new Error('504') } };
    const subject = new Subject(kind, specOf({ onDone: 'paid' })).settle(rejection);
    t.same([subject.error.message, subject.start().error.message], ['504', '504']);
    t.same(subject.runs, ['charge']);
    t.same([subject.retry().error, subject.runs.length], [undefined, 2]);
    t.equal(subject.start().runs.length, 3, 'a crash has interrupted the second run');
    subject.settle(rejection).start(specOf(FIXED), { isReset: true });
    t.same([subject.snapshot.context.kept.message, subject.runs.length], ['504', 3]);
  });

  test(`outcomes: only a retry of a ${kind} replaces one that cannot be stored`, async (t) => {
    const subject = new Subject(kind, specOf(FIXED)).settle({ charge: { output: fail } });
    t.match(subject.error.message, /cannot store/);
    t.match(subject.start().error.message, /outcome is lost: .* A retry runs that invoke again/);
    t.same(subject.runs, ['charge']);
    t.equal(subject.retry().settle({ charge: { output: 1 } }).snapshot.context.kept, 1);
  });

  test(`outcomes: a ${kind} stores no nested data of a rejection`, async (t) => {
    const fields = { status: 402, config: { password: 'hunter2' } };
    for (const error of [fields, [fields], Object.assign(new Error('declined'), fields)]) {
      const subject = new Subject(kind, specOf({})).settle({ charge: { error } });
      t.notOk(Buffer.concat(subject.host.records).includes('hunter2'));
      t.equal([subject.start(specOf(FIXED)).snapshot.context.kept].flat()[0].status, 402);
    }
  });

  test(`outcomes: a ${kind} stores one as it was before the failed step`, async (t) => {
    const spoil = ({ event, context }: any) => {
      context.isSpoiled = true;
      return event.output.items.pop() && fail();
    };
    const subject = new Subject(kind, specOf({ onDone: { actions: spoil } }));
    subject.settle({ charge: { output: { items: [1, 2] } } }).start();
    t.same(subject.start(specOf(FIXED)).snapshot.context, { kept: { items: [1, 2] } });
  });

  test(`outcomes: a ${kind} takes them in order, before the event and any timer`, async (t) => {
    const log: string[] = [];
    const note = (text: string) => ({ actions: () => log.push(text) });
    const ordered = (onDone: object) => {
      const others = ['second', 'slow'].map((id) => ({
        id,
        src: 'mail',
        input: id,
        onDone: note(id),
      }));
      const invoke = [...others, { id: 'pay', src: 'charge', input: 'charge', onDone }];
      return specOf(
        {},
        { invoke, after: { 5: note('timer') }, on: { 'conclave.restored': note('event') } },
      );
    };
    const subject = new Subject(kind, ordered({ actions: fail }));
    subject.settle({ charge: { output: 1 }, second: { output: 2 } });
    subject.start(ordered(note('first')), { startMs: 10 });
    t.same(log, ['first', 'second', 'event', 'timer']);
    t.same(subject.runs, ['second', 'slow', 'charge', 'slow']);
  });
}

test("outcomes: a member's failure names the repair", async (t) => {
  const cases = [
    [BROKEN, { output: 1 }, /'pay' is stored, .* Deploy a fix for its onDone$/],
    [BROKEN, { error: 1 }, /Deploy a fix for its onError$/],
    [{}, { error: 1 }, /No onError handles the rejection of the invoke 'pay'.* retry\(\)/],
    [FIXED, { output: fail }, /'pay' is lost.* retry\(\)/],
  ] as const;
  for (const [handlers, charge, message] of cases) {
    const subject = new Subject('member', specOf(handlers)).settle({ charge });
    t.match(subject.host.published.at(-1), { message });
    t.match(subject.start().host.published.at(-1), { message });
  }
});

test('outcomes: a deploy drops one only if migrate lists its invoke in ended', async (t) => {
  const { host } = new Subject('named actor', specOf(BROKEN)).settle({ charge: { output: 1 } });
  const load = (spec: any): any => {
    const loader = new StateLoader(spec, { isDeploy: true, unixMs: () => 0 });
    return loader.load('me', host.records.at(-1) as Uint8Array);
  };
  const edits = {
    removed: [{}, { invoke: [] }, {}],
    renamed: [{ id: 'new' }, {}, { inputs: { new: null } }],
    replaced: [{ src: 'mail' }, {}, { inputs: { pay: null } }],
    left: [{}, { always: [], invoke: { id: 'x', src: 'mail' } }, { value: 'paid' }],
    finished: [{}, { invoke: [], type: 'final' }, {}],
  };
  for (const [name, [handlers = {}, paying, result]] of Object.entries(edits)) {
    const specWith = (more: object) => {
      const migrate = ({ value, context }: any) => ({ value, context, ...result, ...more });
      return specOf(handlers, paying, { migrate });
    };
    t.ok(load(specOf(handlers, paying)).problem, name);
    t.match(load(specWith({})).problem, /'pay' has an outcome/, name);
    t.notOk(
      load(specWith({ ended: ['pay'] })).state.invokes.some((it: any) => it.outcome),
      name,
    );
  }
  const replacing = (it: any) => ({ ...it, inputs: { pay: 'new' }, ended: ['pay'] });
  const { invokes } = load(specOf({ src: 'mail' }, {}, { migrate: replacing })).state;
  t.same(invokes, [{ id: 'pay', src: 'mail', input: 'new' }]);
  const migrate = ({ value, context }: any) => ({
    value,
    context,
    inputs: { pay: 2 },
    ended: ['x'],
  });
  const invoke = [
    { id: 'pay', src: 'charge' },
    { id: 'x', src: 'mail' },
  ];
  t.same(load(specOf({}, { invoke }, { migrate })).state.invokes[0].outcome, { output: 1 });
});
