/**
 * Tests bank.js in the simulator, under crashes, partitions and lost messages: `npm test`.
 * To see a failure, delete the line of bank.js that checks the sender's balance. The simulator then
 * prints the seed, a minimal failing run, and the command that reproduces it.
 */
export { default } from './bank.js';

const ACCOUNTS = ['ann', 'bob', 'eve'];

/** The workload. The seed determines the results of `integer` and `pick`. */
export function* operations({ integer, pick }) {
  for (;;) {
    yield { type: 'deposit', to: pick(ACCOUNTS), cents: integer(1, 100) };
    yield { type: 'transfer', from: pick(ACCOUNTS), to: pick(ACCOUNTS), cents: integer(1, 300) };
  }
}

/** Checks the snapshot after each operation. */
export function invariant({ balances, deposited }) {
  let total = 0;
  for (const [account, cents] of balances) {
    if (cents < 0) throw new Error(`${account} is overdrawn`);
    total += cents;
  }
  if (total !== deposited) throw new Error(`the accounts hold ${total} of ${deposited} cents`);
}
