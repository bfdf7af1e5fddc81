/** Fills the ledger for a recording, and checks it later, on a single server or in a cluster. */
import { readFileSync, writeFileSync } from 'node:fs';
import type { Test } from 'tap';
import type { startSystem } from '../../../src/services/system/index.js';
import { until } from '../../until.js';
import { PLACES } from './released-contents.js';
import type ledger from './released-ledger.js';

export type Ledger = Awaited<ReturnType<typeof startSystem<typeof ledger>>>;

const AMOUNTS = [1, 2, 4];

/** The keys are unique to each call, so that a repeat finds the stored reply. */
async function transferAll({ families }: Ledger, place: string): Promise<unknown[]> {
  const payer = families.account.get(`payer-${place}`);
  const replies = [];
  for (const amount of AMOUNTS) {
    const event = { type: 'transfer', to: `payee-${place}`, amount };
    replies.push(await payer.ask(event, { idempotencyKey: `transfer-${amount}` }));
  }
  return replies;
}

/**
 * Leaves messages that wait for the audit, a dead letter, keys with their replies, and a running
 * promise. The promise's idempotency key is saved in the file `${prefix}-${place}-payout`.
 */
export async function fillLedger(system: Ledger, place: string, prefix: string): Promise<void> {
  await system.kill('audit');
  await transferAll(system, place);
  const payer = system.families.account.get(`payer-${place}`);
  const letters = (await system.deadLetters.list()).length;
  await payer.send({ type: 'complain', at: new Date(place.length) });
  await until(async () => (await system.deadLetters.list()).length > letters);
  await payer.send({ type: 'close' });
  const readKey = async () => (await payer.inspect())?.invokes[0]?.idempotencyKey;
  await until(async () => (await readKey()) !== undefined);
  writeFileSync(`${prefix}-${place}-payout`, (await readKey()) as string);
}

/** Changes nothing, so it can run again after a restart. */
export async function checkLedger(t: Test, system: Ledger, prefix: string): Promise<void> {
  const { account } = system.families;
  for (const place of PLACES) {
    const replies = [99, 97, 93].map((balance) => ({ type: 'transferred', balance }));
    t.same(await transferAll(system, place), replies, 'a repeated key gives the stored reply');
    const payer = await account.get(`payer-${place}`).waitFor((it) => it.matches('closed'));
    const payoutKey = readFileSync(`${prefix}-${place}-payout`, 'utf8');
    t.same(payer.context, { balance: 93, payoutKey });
    const payee = await account.get(`payee-${place}`).waitFor((it) => it.context.balance >= 107);
    t.equal(payee.context.balance, 107);
  }
  const count = PLACES.length * AMOUNTS.length;
  const { notes } = (await system.actors.audit.waitFor((it) => it.context.notes.length >= count))
    .context;
  for (const place of PLACES) {
    const own = notes.filter((note) => note.includes(place));
    t.same(
      own,
      AMOUNTS.map((amount) => `payee-${place} ${amount}`),
      'once each, and in order',
    );
  }
  const letters = await system.deadLetters.list();
  t.strictSame(
    letters.map(({ receiver, event }) => [receiver, event]),
    PLACES.map((place) => ['complaints', { type: 'file', at: new Date(place.length) }]),
  );
  for (const { error } of letters) t.match(error.message, 'the office is closed');
}
