import { test } from 'tap';
import { Client } from '../../../actors/client/client.js';
import type { Call } from '../../../actors/client/host.js';
import type { Outcome } from '../../../actors/rsm/requests.js';
import {
  encodeRefused,
  encodeResults,
  encodeSession,
  readEntry,
} from '../../../actors/rsm/wire.js';
import { collect } from '../../garbage.js';
import { withLimitValues } from '../../limit-values.js';

const SETTINGS = {
  nodes: ['a', 'b', 'c'],
  pauseMicrosMin: 100,
  pauseMicrosMax: 1000,
  sessionTtlMicros: 10_000,
};

/** A client at a table: what it sends lies in `sent` until the test answers. */
class Table {
  readonly sent: (Call & { readonly payload: Uint8Array })[] = [];
  /** The running timers and their delays. */
  readonly timers = new Map<() => void, number>();
  readonly outcomes: (readonly [string, Outcome])[] = [];
  now = 0;
  readonly client = new Client(SETTINGS, {
    now: () => this.now,
    send: (call) => this.sent.push({ ...call, payload: call.encode() }),
    setTimer: (delayMicros, fire) => this.timers.set(fire, delayMicros),
    wantFlush: () => {},
  });

  /** Fires the timer that was started last, and returns its delay. */
  fireTimer(): number {
    const [fire, delayMicros] = [...this.timers].at(-1) as [() => void, number];
    this.timers.delete(fire);
    fire();
    this.client.flush();
    return delayMicros;
  }

  noReply(): void {
    this.take().noReply();
    this.client.flush();
  }

  ask(kind: 'once' | 'plain' | 'read', name: string) {
    const done = (outcome: Outcome) => this.outcomes.push([name, outcome]);
    return this.client.ask(kind, new TextEncoder().encode(name), done);
  }

  take() {
    const [message] = this.sent.splice(0, 1);
    if (message === undefined) throw new Error('nothing was sent');
    return message;
  }

  answer(payload: Uint8Array, from = this.sent[0]?.to ?? 'a') {
    this.take().answered(from, payload);
    this.client.flush();
  }

  /** Opens the session; commands leave at the next flush. */
  open(id = 1) {
    this.client.flush();
    this.answer(encodeResults([encodeSession(id)]));
    this.client.flush();
  }
}

function commandsOf(payload: Uint8Array) {
  const commands: [number, number, string][] = [];
  let id = 0;
  readEntry(payload, {
    begin: () => {},
    open: () => {},
    batch: (session) => {
      id = session;
      return true;
    },
    command: (sequence, bytes) => {
      commands.push([id, sequence, new TextDecoder().decode(bytes)]);
    },
  });
  return commands;
}

const ok = (...texts: string[]) => encodeResults(texts.map((it) => new TextEncoder().encode(it)));

test('rsm client: requests share one envelope, and each reply reaches its caller', (t) => {
  const table = new Table();
  table.ask('once', 'x');
  table.ask('once', 'y');
  table.ask('read', 'q');
  table.client.flush();
  t.equal(table.take().kind, 'rsmRead');
  table.open(7);
  t.equal(table.sent.length, 1);
  t.same(commandsOf(table.sent[0]?.payload as Uint8Array), [
    [7, 1, 'x'],
    [7, 2, 'y'],
  ]);
  table.answer(ok('rx', 'ry'));
  t.match(table.outcomes, [
    ['x', { ok: true, isRepeated: false }],
    ['y', { ok: true, isRepeated: false }],
  ]);
  t.end();
});

test('rsm client: a retry keeps its session and sequence number on any node (I3)', (t) => {
  const table = new Table();
  table.ask('once', 'x');
  table.open();
  table.noReply();
  t.equal(table.sent[0]?.to, 'b');
  table.answer(encodeRefused('notLeader', 'c'));
  t.equal(table.sent[0]?.to, 'c', 'it believes whom it asks');
  t.same(commandsOf(table.sent[0]?.payload as Uint8Array), [[1, 1, 'x']]);
  table.answer(ok('rx'));
  t.match(table.outcomes, [['x', { ok: true, isRepeated: true }]]);
  table.ask('once', 'y');
  table.client.flush();
  t.match(table.sent[0], { to: 'c' }, 'the client remembers which node replied');
  t.same(commandsOf(table.sent[0]?.payload as Uint8Array), [[1, 2, 'y']]);
  t.end();
});

test('rsm client: a leader that is missing from its list is contacted at once, and remembered', (t) => {
  const table = new Table();
  table.ask('read', 'x');
  table.client.flush();
  table.answer(encodeRefused('notLeader', 'd'));
  t.equal(table.sent[0]?.to, 'd');
  table.answer(ok('rx'));
  table.ask('read', 'y');
  table.client.flush();
  t.equal(table.sent[0]?.to, 'd');
  t.end();
});

test('rsm client: it tries every listed node despite a wrong leader hint', (t) => {
  const askedFor = (dead: string) => {
    const table = new Table();
    table.ask('read', 'x');
    table.client.flush();
    let asked = '';
    while (table.sent.length > 0) {
      const to = table.sent[0]?.to;
      asked += to;
      if (to === dead) table.noReply();
      else table.answer(encodeRefused('notLeader', dead));
    }
    return asked;
  };
  t.equal(askedFor('d'), 'adbdc', 'one that is not on the list, and is gone');
  t.equal(askedFor('b'), 'abc', 'one of the list');
  t.end();
});

test('rsm client: it backs off while no node accepts the request', (t) => {
  const table = new Table();
  table.ask('read', 'q');
  table.client.flush();
  const backoffs: number[] = [];
  for (let round = 1; round <= 5; round++) {
    for (let node = 1; node <= 3; node++) {
      t.equal(table.sent.length, 1, `round ${round}, ${node}`);
      table.answer(encodeRefused('notLeader', null));
    }
    t.equal(table.sent.length, 0);
    backoffs.push(table.fireTimer());
  }
  t.same(backoffs, [100, 200, 400, 800, 1000]);
  t.end();
});

test('rsm client: an abandoned request has an unknown outcome only if it was sent', (t) => {
  const table = new Table();
  const early = table.ask('once', 'early');
  table.client.giveUp(early);
  const sent = table.ask('once', 'sent');
  table.open();
  table.client.giveUp(sent);
  const lost = table.ask('plain', 'lost');
  table.client.flush();
  table.take();
  table.answer(encodeRefused('lost', null));
  table.client.giveUp(lost);
  t.match(table.outcomes, [
    ['early', { ok: false, error: 'timeout', isUnknown: false }],
    ['sent', { ok: false, error: 'timeout', isUnknown: true }],
    ['lost', { ok: false, error: 'timeout', isUnknown: true }],
  ]);
  table.answer(ok('too late'));
  t.equal(table.outcomes.length, 3);
  t.end();
});

test('rsm client: abandoning a request frees capacity for waiting requests', (t) => {
  withLimitValues({ 'client.flushBytes': Infinity }, () => {
    const table = new Table();
    const window = 32_768;
    const out = Array.from({ length: window }, () => table.ask('once', 'x'));
    table.open();
    table.ask('once', 'y');
    table.client.flush();
    const numbersSent = () => table.sent.flatMap(({ payload }) => commandsOf(payload)).length;
    t.equal(numbersSent(), window);
    for (const request of out) table.client.giveUp(request);
    table.client.flush();
    t.equal(numbersSent(), window + 1);
  });
  t.end();
});

test('rsm client: an expired session leaves its commands unknown; the next one gets a new one', (t) => {
  const table = new Table();
  table.ask('once', 'x');
  table.open(1);
  table.answer(encodeRefused('expired', null));
  t.match(table.outcomes, [['x', { ok: false, error: 'expired', isUnknown: true }]]);
  table.ask('once', 'y');
  table.open(2);
  t.same(commandsOf(table.sent[0]?.payload as Uint8Array), [[2, 1, 'y']]);
  table.answer(ok('ry'));
  table.now += 6000;
  table.ask('once', 'z');
  table.open(3);
  t.same(commandsOf(table.sent[0]?.payload as Uint8Array), [[3, 1, 'z']], 'renewed in good time');
  t.end();
});

test('rsm client: a command without a session says that an earlier copy may have been executed', (t) => {
  const table = new Table();
  table.ask('plain', 'x');
  table.client.flush();
  // The network may have doubled the message: another copy may have been taken elsewhere.
  table.answer(encodeRefused('notLeader', 'b'));
  table.answer(ok('version'));
  t.match(table.outcomes, [['x', { ok: true, isRepeated: true }]]);
  t.end();
});

test('rsm client: closing fails all requests, and sent ones have an unknown outcome', (t) => {
  const table = new Table();
  table.ask('once', 'x');
  table.open();
  table.ask('read', 'q');
  table.client.close();
  t.match(table.outcomes, [
    ['x', { ok: false, error: 'closed', isUnknown: true }],
    ['q', { ok: false, error: 'closed', isUnknown: false }],
  ]);
  table.ask('once', 'y');
  t.match(table.outcomes.at(-1), ['y', { ok: false, error: 'closed', isUnknown: false }]);
  t.end();
});

test('rsm client: a silent node is detected even if callers give up early', (t) => {
  const table = new Table();
  for (const silent of ['a', 'b', 'c']) {
    const request = table.ask('read', 'x');
    table.client.flush();
    t.equal(table.sent[0]?.to, silent);
    table.client.giveUp(request);
    table.noReply();
  }
  t.end();
});

test('rsm client: a new list of replicas replaces the old one, and keeps the leader', (t) => {
  const table = new Table();
  table.client.moveTo(['d', 'a']);
  table.ask('read', 'x');
  table.client.flush();
  t.equal(table.sent[0]?.to, 'a');
  table.noReply();
  t.equal(table.sent[0]?.to, 'd');
  t.end();
});

test('rsm client: probes neither resend to a slow leader nor go out after close', (t) => {
  const table = new Table();
  table.ask('plain', 'x');
  table.client.flush();
  const write = table.take();
  table.fireTimer();
  table.fireTimer();
  t.match(table.sent, [{ to: 'b' }, { to: 'c' }]);
  table.answer(encodeRefused('notLeader', 'a'));
  table.answer(encodeRefused('notLeader', null));
  t.same(table.sent, []);
  table.client.close();
  table.fireTimer();
  write.noReply();
  t.same(table.sent, []);
  t.end();
});

for (const isProbeLost of [true, false]) {
  const outcome = isProbeLost ? 'a healed partition' : 'no slow disk';
  test(`rsm client: ${outcome} makes it resend before its grown timeout`, (t) => {
    const table = new Table();
    table.client.moveTo(['a']);
    table.ask('plain', 'x');
    table.client.flush();
    table.now += 2_000_000;
    table.noReply();
    const next = (kind: string): Call => {
      for (let left = 10; left > 0 && !table.sent.some((it) => it.kind === kind); left--) {
        for (const fire of [...table.timers.keys()]) if (table.timers.delete(fire)) fire();
        table.client.flush();
      }
      const at = table.sent.findIndex((it) => it.kind === kind);
      return table.sent.splice(at, 1)[0] as Call;
    };
    const [write, probe] = [next('rsmSubmit'), next('rsmRead')];
    t.ok(write.timeoutMicros > probe.timeoutMicros);
    if (isProbeLost) probe.noReply();
    (isProbeLost ? next('rsmRead') : probe).answered('a', encodeResults([]));
    table.client.flush();
    t.equal(table.sent.length, isProbeLost ? 1 : 0);
    t.end();
  });
}

test('rsm client: an unqualified node name refers to the server that sent it', (t) => {
  const table = new Table();
  table.ask('read', 'x');
  table.client.flush();
  table.answer(encodeRefused('notLeader', 'd'), 'a@far');
  t.equal(table.sent[0]?.to, 'd@far');
  table.answer(encodeRefused('notLeader', 'e@near'), 'd@far');
  t.equal(table.sent[0]?.to, 'e@near');
  t.end();
});

test('requests that are abandoned before a session opens are released', async (t) => {
  const { client } = new Table();
  const given = Array.from({ length: 100 }, () => {
    const bytes = new Uint8Array(1);
    const request = client.ask('once', bytes, () => {});
    client.flush();
    client.giveUp(request);
    return new WeakRef(bytes);
  });
  await collect();
  t.equal(given.filter((it) => it.deref() !== undefined).length, 0);
  client.close();
});

test('rsm client: requests that a full reply omits are resent with the same numbers', (t) => {
  const table = new Table();
  for (const name of ['x', 'y', 'z']) table.ask('once', name);
  table.open(7);
  table.answer(ok('rx'));
  t.same(commandsOf(table.sent[0]?.payload as Uint8Array), [
    [7, 2, 'y'],
    [7, 3, 'z'],
  ]);
  table.answer(ok('ry', 'rz'));
  t.same(
    table.outcomes.map(([name, outcome]) => outcome.ok && name),
    ['x', 'y', 'z'],
  );
  t.end();
});

test('rsm client: a result that was too large to send fails only its own request', (t) => {
  const table = new Table();
  for (const name of ['large', 'small']) table.ask('read', name);
  table.client.flush();
  table.answer(encodeResults([undefined, Uint8Array.of(1)]));
  table.ask('once', 'command');
  table.open();
  table.answer(encodeResults([undefined]));
  t.match(table.outcomes, [
    ['large', { ok: false, error: 'replyTooLarge' }],
    ['small', { ok: true }],
    ['command', { ok: false, error: 'replyTooLarge', isUnknown: true }],
  ]);
  t.end();
});

test('rsm client: probes find the successor of a silent leader, in every failover', async (t) => {
  const table = new Table();
  let silent = 'a';
  for (const leader of 'bcabacb') {
    table.ask('plain', leader);
    table.client.flush();
    const unanswered: Call[] = [];
    for (let left = 10; left > 0 && table.outcomes.length === 0; left--) {
      for (const fire of [...table.timers.keys()]) if (table.timers.delete(fire)) fire();
      table.client.flush();
      for (let call = table.sent[0]; call !== undefined; call = table.sent[0]) {
        if (call.to === silent) unanswered.push(table.take());
        else table.answer(call.to === leader ? ok('r') : encodeRefused('notLeader', null));
      }
    }
    t.match(table.outcomes.splice(0), [[leader, { ok: true }]], 'without waiting for a timeout');
    for (const call of unanswered) call.noReply();
    silent = leader;
  }
});

test('rsm client: a reply postpones the probes by one interval', async (t) => {
  const table = new Table();
  table.ask('read', 'x');
  table.ask('plain', 'y');
  table.client.flush();
  table.answer(ok('rx'));
  table.take();
  for (const probes of [0, 2]) {
    for (const fire of [...table.timers.keys()]) if (table.timers.delete(fire)) fire();
    t.equal(table.sent.length, probes);
  }
});

test("rsm client: one caller's timeout does not discard the reply for the others", async (t) => {
  const table = new Table();
  const abandoned = table.ask('read', 'x');
  table.ask('read', 'y');
  table.client.flush();
  table.client.giveUp(abandoned);
  table.answer(ok('rx', 'ry'));
  t.match(table.outcomes[1], ['y', { ok: true }]);
  t.same(table.sent, []);
});

/** Returns a client that has sent the writes x, y and z to `a`, each in its own message. */
function tableWithThreeInFlight(): Table {
  const table = new Table();
  for (const name of ['x', 'y', 'z']) table.ask('once', name);
  table.open();
  return table;
}

/** The receiver and the commands of each message that the test has not taken yet. */
const sentWrites = ({ sent }: Table): string[] =>
  sent.map(({ to, payload }) => `${to}:${commandsOf(payload).map((it) => it[2])}`);
const withOneWritePerBatch = (run: () => void) =>
  withLimitValues({ 'client.batchRequests': 1 }, run);

test('write order: retries leave oldest first, and alone until one succeeds', async (t) => {
  withOneWritePerBatch(() => {
    const table = tableWithThreeInFlight();
    const [x, y] = table.sent.splice(0);
    y?.answered('a', encodeRefused('busy', 'a'));
    table.ask('once', 'new');
    table.client.flush();
    t.same(sentWrites(table), [], 'x is neither overtaken nor sent twice');
    x?.answered('a', encodeRefused('lost', null));
    table.client.flush();
    t.same(sentWrites(table), ['b:x']);
    table.answer(ok('rx'));
    t.same(sentWrites(table), ['b:y', 'b:z', 'b:new']);
  });
});

test('write order: a failed read does not let a write overtake those in flight', async (t) => {
  withOneWritePerBatch(() => {
    const table = tableWithThreeInFlight();
    table.answer(ok('rx'));
    table.answer(ok('ry'));
    const z = table.take();
    table.ask('read', 'q');
    table.client.flush();
    table.answer(encodeRefused('notLeader', 'b'));
    t.match(table.take(), { to: 'b', kind: 'rsmRead' });
    table.ask('once', 'new');
    table.client.flush();
    t.same(sentWrites(table), []);
    z.noReply();
    table.client.flush();
    t.same(sentWrites(table), ['b:z']);
  });
});

test('write order: writes that wait for a dead replica find the new leader', async (t) => {
  withOneWritePerBatch(() => {
    const table = tableWithThreeInFlight();
    table.sent.splice(0)[1]?.answered('a', encodeRefused('busy', 'a'));
    table.client.flush();
    table.fireTimer();
    table.fireTimer();
    const probes = table.sent.splice(0);
    probes.find(({ to }) => to === table.client.target)?.answered('b', ok());
    table.client.flush();
    t.same(sentWrites(table), ['b:x']);
  });
});

test('write order: a retry does not wait for the timeouts of later writes', async (t) => {
  withOneWritePerBatch(() => {
    const table = tableWithThreeInFlight();
    table.sent.splice(0)[0]?.noReply();
    table.client.flush();
    t.same(sentWrites(table), ['b:x']);
  });
});

test('write order: a renewal does not wait for the writes that are held back', async (t) => {
  withOneWritePerBatch(() => {
    const table = tableWithThreeInFlight();
    table.sent.splice(0)[1]?.answered('a', encodeRefused('busy', 'a'));
    table.ask('plain', 'renewal');
    table.client.flush();
    t.same(sentWrites(table), ['b:renewal']);
  });
});
