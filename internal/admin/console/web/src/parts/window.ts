// Long lists. Only the rows in view exist in the page.
import type { RefObject } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";

/** spareRows are drawn above and below the view, so that scrolling shows no gap. */
const spareRows = 8;

/** useWindow returns the rows to draw in an element that scrolls: from first up to end, without it. */
export function useWindow(
  box: RefObject<HTMLElement | null>,
  rows: number,
  rowHeight: number,
): { first: number; end: number; top: number } {
  const [top, setTop] = useState(0);
  const [height, setHeight] = useState(innerHeight);
  useLayoutEffect(() => {
    const element = box.current!;
    const measure = (): void => (setTop(element.scrollTop), setHeight(element.clientHeight));
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    element.addEventListener("scroll", measure);
    return () => (observer.disconnect(), element.removeEventListener("scroll", measure));
  }, []);
  const inView = Math.ceil(height / rowHeight);
  const topRow = Math.max(0, Math.min(Math.floor(top / rowHeight), rows - inView));
  return { first: Math.max(0, topRow - spareRows), end: Math.min(rows, topRow + inView + spareRows), top: topRow };
}

/** scrollToRow scrolls as little as it must, so that a row and its neighbours are in view. */
export function scrollToRow(box: HTMLElement, row: number, rowHeight: number): void {
  const [least, most] = [(row + 3) * rowHeight - box.clientHeight, (row - 1) * rowHeight];
  const isFar = box.scrollTop < least - 2 * rowHeight || box.scrollTop > most + 2 * rowHeight;
  box.scrollTop = isFar ? row * rowHeight - box.clientHeight / 3 : Math.min(Math.max(box.scrollTop, least), most);
}
