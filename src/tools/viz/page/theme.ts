/** The light or dark theme. It follows the system setting unless the user picks one. */
import { remember, remembered } from './preferences.js';

const KEY = 'conclave-theme';
const CHOICES = ['auto', 'light', 'dark'] as const;
const SIGNS = { auto: '◐', light: '☀', dark: '☾' } as const;

export function installTheme(toggle: HTMLElement, changed: () => void): void {
  let choice = CHOICES.find((it) => it === remembered(KEY)) ?? 'auto';
  const show = (): void => {
    document.documentElement.dataset['theme'] = choice;
    toggle.textContent = SIGNS[choice];
    toggle.setAttribute('aria-label', `Theme: ${choice}`);
    changed();
  };
  toggle.addEventListener('click', () => {
    choice = CHOICES[(CHOICES.indexOf(choice) + 1) % CHOICES.length] ?? 'auto';
    remember(KEY, choice);
    show();
  });
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', changed);
  show();
}
