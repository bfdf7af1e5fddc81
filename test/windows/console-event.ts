/**
 * Preloaded to emulate the Windows console. When a file `console-event-N` appears in the current
 * folder, it starts a thread in `CtrlRoutine`, as Windows does for that event.
 */
import { existsSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { isMainThread } from 'node:worker_threads';

interface Koffi {
  load(library: string): { func(declaration: string): (...args: unknown[]) => unknown };
}

function raise(event: number): void {
  const tools = createRequire(new URL('../../windows/', import.meta.url));
  const kernel = (tools('koffi') as Koffi).load('kernel32.dll');
  const module = kernel.func('void* GetModuleHandleA(str)')('kernel32.dll');
  const routine = kernel.func('void* GetProcAddress(void*, str)')(module, 'CtrlRoutine');
  const start = kernel.func('void* CreateThread(void*, size_t, void*, uintptr_t, uint32, void*)');
  start(null, 0, routine, event, 0, null);
}

if (isMainThread) {
  const timer = setInterval(() => {
    const event = [0, 1, 2].find((it) => existsSync(`console-event-${it}`));
    if (event === undefined) return;
    clearInterval(timer);
    rmSync(`console-event-${event}`);
    raise(event);
  }, 50).unref();
}
