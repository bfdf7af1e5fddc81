/** Creates an order unless it exists: `curl -X PUT localhost:3000/orders/42`. */
import { orders } from '../../../lib/orders.js';

export async function PUT(_request, { params }) {
  const { id } = await params;
  const durable = await orders();
  const ref = await durable.create('order', id);
  const { value } = await ref.getSnapshot();
  return Response.json({ id, state: value });
}
