/**
 * Runs bank.js on three replicas, and kills the leader during ten transfers. Each transfer is still
 * applied exactly once. Add the option `dataDir` to keep the accounts between runs.
 */
import { startReplicated } from 'conclave';

const stateMachine = new URL('./bank.js', import.meta.url);
const bank = await startReplicated({ stateMachine, replicas: 3, memory: true });
const transfer = (from, to, cents) => bank.submit({ type: 'transfer', from, to, cents });

await bank.submit({ type: 'deposit', to: 'ann', cents: 1000 });
const transfers = Array.from({ length: 10 }, () => transfer('ann', 'bob', 30));
await bank.kill(bank.leader());
await Promise.all(transfers);
console.log('killed the leader during 10 transfers of 30 cents');
console.log(`ann has ${await bank.read('ann')}, bob has ${await bank.read('bob')}`);

await transfer('bob', 'ann', 301).catch((error) => console.log(error.message));
await bank.close();
