/** Values that outlast a page load. Storage may be unavailable in a page opened from a file. */

/** `sessionStorage` ends with the browser's tab. */
type StorageName = 'localStorage' | 'sessionStorage';

export function remembered(key: string, storage: StorageName = 'localStorage'): string | null {
  try {
    return window[storage].getItem(key);
  } catch {
    return null;
  }
}

export function remember(key: string, value: string, storage: StorageName = 'localStorage'): void {
  try {
    window[storage].setItem(key, value);
  } catch {
    // Without storage, the next visit starts with the defaults.
  }
}

export function forget(key: string, storage: StorageName): void {
  if (remembered(key, storage) !== null) window[storage].removeItem(key);
}
