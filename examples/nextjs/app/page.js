/** Lists the orders. Its buttons are server actions that create an order and send it an event. */
import { revalidatePath } from 'next/cache';
import { orders } from '../lib/orders.js';

// Render for each request. Otherwise `next build` would start the store.
export const dynamic = 'force-dynamic';

async function create() {
  'use server';
  const durable = await orders();
  await durable.create('order', crypto.randomUUID());
  revalidatePath('/');
}

async function pay(id) {
  'use server';
  const durable = await orders();
  try {
    await durable.get('order', id).send({ type: 'pay' });
  } catch (error) {
    // The order may have expired since the page was rendered.
    if (error.code !== 'FINISHED') throw error;
  }
  revalidatePath('/');
}

export default async function Page() {
  const durable = await orders();
  const rows = [];
  for await (const row of durable.list('order', { limit: 100 })) rows.push(row);
  return (
    <main>
      <h1>Durable orders</h1>
      <p>
        An unpaid order expires after a minute, even if you restart the server. Reload to see it.
      </p>
      <form action={create}>
        <button type="submit">New order</button>
      </form>
      {rows.map(({ id, snapshot: { value } }) => (
        <form key={id} action={pay.bind(null, id)}>
          <code>{id}</code> <b>{value}</b>{' '}
          {value === 'unpaid' && <button type="submit">Pay</button>}
        </form>
      ))}
    </main>
  );
}
