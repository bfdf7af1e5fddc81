/** The input for sending Redis commands to a live store, and the buttons for checked clients. */
import { LivePlayer } from '../model/live-player.js';
import type { App, View } from './app.js';
import { button, h, oneShotButton, setText } from './dom.js';

export class CommandLine implements View {
  readonly #input = h('input', {
    placeholder: 'set greeting hello',
    'aria-label': 'A command for the store',
    autocomplete: 'off',
    spellcheck: 'false',
  });
  readonly #reply = h('output', { 'aria-live': 'polite' });
  readonly #clients: HTMLElement;
  readonly #check: HTMLElement;
  readonly #form: HTMLElement;
  #player: LivePlayer | undefined;

  constructor(app: App, parent: HTMLElement) {
    const toggle = (): void => {
      const isOn = this.#player?.line?.hasTestClients !== true;
      app.act({ type: 'ask', request: { type: 'clients', isOn } });
    };
    this.#clients = oneShotButton('', toggle, { 'data-do': 'clients' });
    this.#check = button('Check linearizability', () => app.checkHistories(), {
      'data-do': 'check',
    });
    const onsubmit = (event: Event) => {
      event.preventDefault();
      void this.#send();
    };
    this.#form = h(
      'form',
      { class: 'command', onsubmit },
      this.#input,
      h('button', { type: 'submit' }, 'Send'),
      this.#clients,
      this.#check,
      this.#reply,
    );
    parent.append(this.#form);
  }

  reset({ player }: App): void {
    this.#player = player instanceof LivePlayer ? player : undefined;
    this.#reply.textContent = '';
    const line = this.#player?.line;
    this.#form.hidden = !line?.hasCommands || line.refusal !== undefined;
  }

  drawThrottled(): void {
    setText(
      this.#clients,
      this.#player?.line?.hasTestClients ? 'Stop test clients' : 'Start test clients',
    );
    this.#check.hidden = this.#player?.histories === undefined;
  }

  async #send(): Promise<void> {
    const line = this.#input.value.trim();
    if (line === '' || this.#player?.line === undefined) return;
    // The previous command's reply must not pass for the reply to this one.
    this.#reply.classList.remove('wrong');
    this.#reply.textContent = 'Waiting for the reply …';
    const { isError, text } = await this.#player.line.request({ type: 'command', line });
    this.#reply.classList.toggle('wrong', isError);
    this.#reply.textContent = text;
    // Select the text for the next command, unless the user has moved the focus elsewhere.
    if (!isError && document.activeElement === this.#input) this.#input.select();
  }
}
