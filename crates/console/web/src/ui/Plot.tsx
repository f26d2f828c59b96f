// A plot over time, drawn by uPlot. The pointer and the arrow keys select a point.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { tickLabel, ticks } from "../format/ticks";
import { useStore } from "../state/store";
import { darkTheme } from "../state/theme";

const HEIGHT = 210;

export const COUNT_STEPS = Array.from({ length: 15 }, (_, power) => [1, 2, 5].map((each) => each * 10 ** power)).flat();
export const BYTE_STEPS = Array.from({ length: 60 }, (_, power) => 2 ** power);

/** Must be a constant, because a new style rebuilds the plot. */
export interface PlotStyle {
  /** The CSS variable of each series. Later series cover earlier ones. */
  colours: string[];
  format: (value: number) => string;
  /** The allowed distances between the labels of the vertical axis. */
  steps: number[];
  /** The room for these labels in pixels. */
  axisWidth?: number;
  hasBars?: boolean;
  /** The series from this index on are dashed lines. */
  firstDashed?: number;
}

interface Props {
  label: string;
  style: PlotStyle;
  /** The times in ms, and then each series. */
  data: uPlot.AlignedData;
  describe: (index: number) => ComponentChildren;
}

export function Plot({ label, style, data, describe }: Props) {
  const element = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(undefined);
  const isDark = useStore(darkTheme);
  const [selected, setSelected] = useState(Infinity);
  const index = Math.min(selected, data[0].length - 1);

  useLayoutEffect(() => {
    const parent = element.current;
    if (!parent) return;
    const hooks = { setCursor: [({ cursor }: uPlot) => setSelected(cursor.idx ?? Infinity)] };
    const created = new uPlot({ ...options(parent, style), hooks }, undefined, parent);
    const observer = new ResizeObserver(() => created.setSize({ width: parent.clientWidth, height: HEIGHT }));
    observer.observe(parent);
    plot.current = created;
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [style, isDark]);
  useLayoutEffect(() => plot.current?.setData(data), [data, style, isDark]);

  const move = (event: KeyboardEvent) => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    const ms = step && data[0][index + step];
    if (ms != null) plot.current?.setCursor({ left: plot.current.valToPos(ms, "x"), top: 0 });
  };
  return (
    <figure class="plot">
      <div
        ref={element}
        role="img"
        aria-label={`${label}. The arrow keys select a time.`}
        tabIndex={0}
        onKeyDown={move}
      />
      <figcaption class="legend" aria-live={selected === Infinity ? "off" : "polite"}>
        {describe(index)}
      </figcaption>
    </figure>
  );
}

function options(parent: HTMLElement, style: PlotStyle): uPlot.Options {
  const { colours, format, steps, axisWidth = 76, hasBars, firstDashed = Infinity } = style;
  // A canvas cannot use CSS variables, so the element resolves them.
  const colour = (name: string) => {
    parent.style.color = `var(--${name})`;
    return getComputedStyle(parent).color;
  };
  const axis = { stroke: colour("muted"), font: `12px ${getComputedStyle(parent).fontFamily}`, ticks: { show: false } };
  const series = (stroke: string, index: number): uPlot.Series => {
    if (hasBars)
      return { fill: stroke, width: 0, paths: uPlot.paths.bars?.({ size: [0.82, 60] }), points: { show: false } };
    const line: uPlot.Series = { stroke, width: 2, points: { show: ({ data }) => data[0].length < 3 } };
    return index < firstDashed ? { ...line, fill: stroke.replace(")", ", 0.12)") } : { ...line, dash: [5, 5] };
  };
  const timeRange: uPlot.Range.Function = ({ data: [times] }) => {
    const [first, last] = [times[0] ?? 0, times[times.length - 1] ?? 0];
    const margin = hasBars ? Math.max(1000, (last - first) / times.length) : 0;
    return [Math.min(first - margin, last - (hasBars ? 0 : 30_000)), last + margin];
  };
  return {
    width: parent.clientWidth,
    height: HEIGHT,
    padding: [10, 28, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, ...(hasBars && { points: { show: false } }) },
    scales: {
      x: { time: false, range: timeRange },
      y: { range: (_plot, _least, most) => [0, Math.max(most * 1.1, steps[0] ?? 1)] },
    },
    series: [{}, ...colours.map(colour).map(series)],
    axes: [
      {
        ...axis,
        size: 30,
        grid: { show: false },
        splits: ({ width }, _axis, from, to) => ticks(from, to, Math.floor(width / 100)),
        values: ({ scales: { x } }, splits) => splits.map((ms) => tickLabel(ms, (x?.max ?? 0) - (x?.min ?? 0))),
      },
      {
        ...axis,
        size: axisWidth,
        incrs: steps,
        grid: { stroke: colour("line"), width: 1 },
        values: (_plot, splits) => splits.map(format),
      },
    ],
  };
}
