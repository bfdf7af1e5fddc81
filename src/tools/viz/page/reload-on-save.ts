/** Reloads the page when its server has a new version, and shows the server's errors. */
import { BEFORE_RELOAD, type BuildStatus, STATUS_PATH } from '../model/build-status.js';
import { h, setText } from './dom.js';

const POLL_MS = 150;

/** Returns the banner for errors. It shows `stopped` while the server does not respond. */
export function reloadOnSave(
  version: string | undefined,
  stopped: BuildStatus['error'],
  onStatus?: (status: BuildStatus) => void,
): HTMLElement {
  const title = h('b');
  const text = h('pre', { tabindex: 0 });
  const banner = h('section', { class: 'build-error', role: 'alert', hidden: true }, title, text);
  let thrown: BuildStatus['error'];
  window.addEventListener('error', ({ error }) => {
    if (error !== null) thrown ??= { title: 'The code has thrown an error.', text: String(error) };
  });

  async function poll(): Promise<void> {
    const status: BuildStatus = await fetch(`.${STATUS_PATH}`)
      .then((response) => response.json())
      .catch(() => ({ version, error: stopped }));
    if (status.version !== version) {
      window.dispatchEvent(new Event(BEFORE_RELOAD));
      location.reload();
      return;
    }
    onStatus?.(status);
    const error = status.error ?? thrown;
    banner.hidden = error === undefined;
    banner.classList.toggle('pending', error?.isPending === true);
    setText(title, error?.title ?? '');
    setText(text, error?.text ?? '');
    setTimeout(poll, POLL_MS);
  }

  void poll();
  return banner;
}
