/** Runs the timers and payments of all orders. Several workers share that work. */
import { connectDurable } from 'conclave/durable';
import options from './order.js';

const durable = await connectDurable(options);
// A payment that is still running after 10 s starts again in another worker.
process.once('SIGTERM', () => durable.close());
console.log('worker: ready');
