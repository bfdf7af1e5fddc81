/** The page creates members with the inputs that `requests` lists. */
import tap, { test } from 'tap';
import { inChromium } from './chromium.js';
import { click } from './controls.js';
import { serve, shows } from './served-system.js';

tap.setTimeout(300_000);

const SOURCE = `import { defineSystem } from 'conclave/system';
import { createMachine } from 'xstate';
const order = createMachine({
  context: ({ input }) => ({ item: input.item }),
  initial: 'open',
  states: { open: { on: { pay: 'paid' } }, paid: {} },
});
const create = { input: { item: 'tea' } };
export default defineSystem({
  families: { order: { machine: order, persist: true } },
  requests: { order: { keys: ['A'], events: [{ create }, { send: 'pay', create: false }] } },
});
`;

for (const line of ['playground app.ts --port 0 --no-open', 'run app.ts --keep --http-port 0']) {
  test(`${line}: a new member gets a listed or an edited input`, inChromium, async (t) => {
    const { page, stop } = await serve(t, line, /http:.*\n/, SOURCE);
    const open = async (key: string, type: string): Promise<void> => {
      await page.click('[data-actor="order"]');
      await click(page, 'send event');
      await page.fill('.send-event input', key);
      await page.selectOption('.send-event select', type);
    };
    const submit = async (key: string, state: RegExp): Promise<void> => {
      await page.click('.send-event .primary');
      await page.fill('.member-lookup input', key);
      await shows(page, '.member-lookup output', state);
    };
    await open('A', 'conclave.create');
    t.equal(await page.inputValue('.send-event textarea'), '{"input":{"item":"tea"}}');
    await page.fill('.send-event textarea', '{"input":{"item":"jam"}}');
    await submit('A', /open.*jam/);
    await open('B', 'pay');
    await submit('B', /paid.*tea/);
    await stop();
  });
}
