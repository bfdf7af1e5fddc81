/** The process of one server in the demo's last stage. It answers the stage's requests. */
import { startSystem } from '../../../services/system/index.js';
import type shop from './shop.js';

/** The demo must also pass on a busy machine. */
const NO_TIMEOUT = { timeoutMs: Infinity };

// The demo deletes the data, so a server never needs a clean shutdown.
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));

const module = new URL('./shop.js', import.meta.url);
const starting = startSystem<typeof shop>({ module, ...JSON.parse(process.argv[2] as string) });
const orderOf = async () => (await starting).families.order.get('42');

const requests = {
  async place(): Promise<void> {
    await (await orderOf()).send({ type: 'place' }, NO_TIMEOUT);
  },
  async read() {
    const [timer] = await (await orderOf()).timers(NO_TIMEOUT);
    const active = (await starting).health().cluster?.active?.server;
    return { active, timer: timer && { delayMs: timer.delayMs, dueAt: Number(timer.dueAt) } };
  },
  async pay() {
    const order = await orderOf();
    await order.send({ type: 'pay' }, NO_TIMEOUT);
    const { value, context } = await order.waitFor(({ status }) => status === 'done');
    return { state: value, charges: context.charges };
  },
};

export type Requests = typeof requests;

process.on('message', async (name: keyof Requests) => {
  process.send?.({ result: await requests[name]() });
});
