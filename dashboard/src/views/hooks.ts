import { createContext, useContext, useEffect, useEffectEvent, useSyncExternalStore } from 'react';
import type { Engine } from '../engine';

export const EngineContext = createContext<Engine | undefined>(undefined);

// The engine; the caller is drawn again whenever it learns something.
export function useEngine(): Engine {
  const engine = useContext(EngineContext)!;
  useSyncExternalStore(engine.subscribe, () => engine.version);
  return engine;
}

// Calls draw before each frame of the screen, with the milliseconds since the last.
export function useFrames(draw: (elapsedMs: number) => void): void {
  const onFrame = useEffectEvent(draw);
  useEffect(() => {
    let last = performance.now();
    let frame = requestAnimationFrame(function next(now) {
      onFrame(now - last);
      last = now;
      frame = requestAnimationFrame(next);
    });
    return () => cancelAnimationFrame(frame);
  }, []);
}

// Not a key of the browser, nor of a field that has the focus.
export function isShortcut({ target, ctrlKey, altKey, metaKey }: KeyboardEvent): boolean {
  return !(target instanceof HTMLInputElement || target instanceof HTMLSelectElement || ctrlKey || altKey || metaKey);
}
