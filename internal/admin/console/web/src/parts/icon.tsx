import type { JSX } from "preact";

/** paths are drawn with a line in a square of 16. */
const paths = {
  search: "M11.5 7a4.5 4.5 0 1 1-9 0 4.5 4.5 0 0 1 9 0M10.5 10.5 14 14",
  clock: "M14 8A6 6 0 1 1 2 8a6 6 0 0 1 12 0M8 4.5V8l2.5 1.5",
  user: "M10.8 5.3a2.8 2.8 0 1 1-5.6 0 2.8 2.8 0 0 1 5.6 0M3 14c.5-2.8 2.4-4 5-4s4.5 1.2 5 4",
  copy: "M6.5 5.5h6a1 1 0 0 1 1 1V13a1 1 0 0 1-1 1h-6a1 1 0 0 1-1-1V6.5a1 1 0 0 1 1-1M10.5 3V2.5h-7a1 1 0 0 0-1 1V11",
  undo: "M3 2.5v4h4M3.3 6.5A5.2 5.2 0 1 1 3.2 10",
  more: "M3.2 8h.6M7.7 8h.6M12.2 8h.6",
  back: "M10 3 5 8l5 5",
  pause: "M5.5 3v10M10.5 3v10",
  play: "M5 3v10l8-5z",
  ephemeral: "M4 2h8M4 14h8M5 2c0 4 6 8 6 12M11 2c0 4-6 8-6 12",
  cluster:
    "M9.8 3.5a1.8 1.8 0 1 1-3.6 0 1.8 1.8 0 0 1 3.6 0M5.3 12a1.8 1.8 0 1 1-3.6 0 1.8 1.8 0 0 1 3.6 0M14.3 12a1.8 1.8 0 1 1-3.6 0 1.8 1.8 0 0 1 3.6 0M7 5.2 4.4 10.3M9 5.2l2.6 5.1M5.5 12h5",
  data: "M2 3h5M4.5 3v10H8M4.5 8H8M10.5 8H14M10.5 13H14",
  changes: "M1.5 8h3l2-5 3 10 2-5h3",
  sessions: "M3 3h10a1 1 0 0 1 1 1v6a1 1 0 0 1-1 1H3a1 1 0 0 1-1-1V4a1 1 0 0 1 1-1M5.5 14h5",
  locks: "M4.5 7h7a1 1 0 0 1 1 1v5a1 1 0 0 1-1 1h-7a1 1 0 0 1-1-1V8a1 1 0 0 1 1-1M5.5 7V5a2.5 2.5 0 0 1 5 0v2",
  services: "M2.5 2.5h4v4h-4zM9.5 2.5h4v4h-4zM2.5 9.5h4v4h-4zM9.5 9.5h4v4h-4z",
};

/** Icon is a small picture. Screen readers skip it, unless it has a label. */
export function Icon({ name, label }: { name: keyof typeof paths; label?: string }): JSX.Element {
  return (
    <svg class="icon" viewBox="0 0 16 16" role="img" aria-hidden={!label} aria-label={label}>
      <path d={paths[name]} />
    </svg>
  );
}

/** Logo has the stripes of an okapi. */
export function Logo(): JSX.Element {
  return (
    <svg class="logo" viewBox="0 0 20 20" aria-hidden="true">
      <rect width="20" height="20" rx="4.5" />
      <path d="M0 6q5-2 10-.5T20 5M0 10.2q5-2 10-.3T20 9.6M0 14.4q5-2 10-.3T20 14" />
    </svg>
  );
}
