/** The light or dark theme. It follows the system setting unless the user picks one. */
const KEY = 'conclave-theme';
const CHOICES = ['auto', 'light', 'dark'] as const;
const SIGNS = { auto: '◐', light: '☀', dark: '☾' } as const;

export function installTheme(toggle: HTMLElement, changed: () => void): void {
  let choice = CHOICES.find((it) => it === remembered()) ?? 'auto';
  const show = (): void => {
    document.documentElement.dataset['theme'] = choice;
    toggle.textContent = SIGNS[choice];
    toggle.setAttribute('aria-label', `Theme: ${choice}`);
    changed();
  };
  toggle.addEventListener('click', () => {
    choice = CHOICES[(CHOICES.indexOf(choice) + 1) % CHOICES.length] ?? 'auto';
    remember(choice);
    show();
  });
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', changed);
  show();
}

/** `localStorage` may be unavailable when the visualizer is opened from a file. */
function remembered(): string | null {
  try {
    return localStorage.getItem(KEY);
  } catch {
    return null;
  }
}

function remember(choice: string): void {
  try {
    localStorage.setItem(KEY, choice);
  } catch {
    // Without storage, the choice lasts until the tab is closed.
  }
}
