/** Subscription billing under load, with a check that it stays exact. The caller adds faults. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { Test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { until } from '../../until.js';

const SERVER = fileURLToPath(new URL('../../fixtures/billing-server.js', import.meta.url));
const WALLETS = ['ann', 'bob', 'cy'];
const CLIENTS = 12;
/** A client leaves a server that is frozen or cut off. */
const ATTEMPT_MS = 3_000;
const random = stream(1, 'billing');
export const below = (count: number) => random.uint32() % count;

interface Charge {
  readonly invoice: string;
  readonly cents: number;
  readonly result: string;
}

/** It is slow, declines some cards, and may charge a card and still answer with an error. */
export async function startProvider(t: Test, host: string) {
  const charges = new Map<string, Charge>();
  const provider = { charges, url: '', onCharge: () => {} };
  const server = createServer(async (request, response) => {
    const key = request.headers['idempotency-key'] as string;
    const [, invoice = '', cents] = (request.url as string).split('/');
    const isNew = !charges.has(key);
    const result = below(5) === 0 ? 'declined' : 'paid';
    if (isNew) charges.set(key, { invoice, cents: Number(cents), result });
    if (isNew) provider.onCharge();
    await sleep(below(30));
    response.writeHead(isNew && below(4) === 0 ? 504 : 200).end(charges.get(key)?.result);
  });
  await once(server.listen(0, host), 'listening');
  t.teardown(() => void server.close().closeAllConnections());
  provider.url = `http://${host}:${(server.address() as AddressInfo).port}`;
  return provider;
}

type Provider = Awaited<ReturnType<typeof startProvider>>;

/** `launcher` precedes the command, and `host` is the address of the server's HTTP port. */
export function startServer(
  provider: Provider,
  options: object,
  { launcher = [] as string[], host = '127.0.0.1' } = {},
) {
  const env = { ...process.env, PROVIDER: provider.url, HOST: host };
  const [command = '', ...words] = [...launcher, process.execPath, SERVER, JSON.stringify(options)];
  const child = spawn(command, words, { env, stdio: ['ignore', 'pipe', 'inherit'] });
  const url = once(child.stdout, 'data').then(([line]) => String(line).trim());
  return { child, exited: once(child, 'exit'), url };
}

interface Billing {
  readonly provider: Provider;
  urlOf(): string | Promise<string>;
  /** `payment` resolves when the provider has made a later payment, and has not answered yet. */
  disturb(payment: () => Promise<void>): Promise<void>;
}

export async function checkBilling(t: Test, { provider, urlOf, disturb }: Billing): Promise<void> {
  /** Repeats a request with its key until it has an answer. It also ignores some answers. */
  const request = async (path: string, key = ''): Promise<unknown> => {
    for (;;) {
      const headers = key === '' ? {} : { 'idempotency-key': key };
      const answer = await fetch((await urlOf()) + path, {
        method: 'POST',
        headers,
        signal: AbortSignal.timeout(ATTEMPT_MS),
      })
        .then(async (it) => ({ status: it.status, text: await it.text() }))
        .catch(() => undefined);
      if (answer?.status === 400) throw new Error(`${path}: ${answer.text}`);
      if (answer?.status === 200 && below(8) > 0) return JSON.parse(answer.text);
    }
  };

  const credits = Object.fromEntries(WALLETS.map((it) => [it, 0]));
  const invoices = new Map<string, { wallet: string; cents: number; result: unknown }>();
  let isLoaded = true;
  const clients = Array.from({ length: CLIENTS }, async (_, client) => {
    for (let count = 0; isLoaded; count++) {
      const id = `${client}-${count}`;
      const wallet = WALLETS[below(WALLETS.length)] as string;
      const credit = 1 + below(500);
      await request(`/credit/${wallet}/${credit}`, `credit ${id}`);
      (credits[wallet] as number) += credit;
      const cents = 1 + below(600);
      const result = await request(`/issue/${id}/${cents}/${wallet}`, `issue ${id}`);
      invoices.set(id, { wallet, cents, result });
    }
  });

  await disturb(async () => {
    let left = 10 + below(20);
    await new Promise<void>((resolve) => {
      provider.onCharge = () => --left === 0 && resolve();
    });
  });
  isLoaded = false;
  await Promise.all(clients);

  const charges = [...provider.charges.values()];
  const byInvoice = new Map(charges.map((it) => [it.invoice, it]));
  t.same([charges.length, byInvoice.size], [invoices.size, invoices.size], 'one charge each');
  const balances = { ...credits };
  for (const [id, { wallet, cents, result }] of invoices) {
    const charge = byInvoice.get(id) as Charge;
    if (result !== charge.result)
      t.fail(`${id} was ${charge.result}, but its client got ${result}`);
    if (result === 'paid') (balances[wallet] as number) -= cents - charge.cents;
  }
  await until(async () => Object(await request('/status')).waiting === 0);
  const paid = charges.filter(({ result }) => result === 'paid').length;
  const states = { paid, declined: invoices.size - paid };
  t.has(await request('/status'), { invoices: { total: invoices.size, states }, letters: [] });
  for (const name of WALLETS) t.equal(await request(`/wallet/${name}`), balances[name], name);
}
