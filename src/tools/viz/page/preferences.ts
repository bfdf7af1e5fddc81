/** Values that outlast a visit. `localStorage` may be unavailable in a page opened from a file. */

export function remembered(key: string): string | null {
  try {
    return localStorage.getItem(key);
  } catch {
    return null;
  }
}

export function remember(key: string, value: string): void {
  try {
    localStorage.setItem(key, value);
  } catch {
    // Without storage, the next visit starts with the defaults.
  }
}
