// Charts over time, drawn by uPlot.
import { html, useEffect, useRef, useState } from '/admin/lib/preact-htm.js';
import uPlot from '/admin/lib/uplot.js';

const height = 130;
const clock = (s) =>
  new Date(s * 1000).toLocaleTimeString([], { hour: 'numeric', minute: '2-digit' });

// Chart draws series of points. data is [times, values, …]; names are the series'; span is how many seconds it shows, up to now; of a young
// cluster fewer. Its legend has the values under the pointer, which all charts share; else the last ones.
// Each series has a tone: 'good', 'bad' or 'warn' if it means that, otherwise 'info' or 'info2'.
export function Chart({ title, unit, names, tones = ['info', 'info2'], data, span }) {
  const box = useRef(null),
    plot = useRef(null);
  const [under, setUnder] = useState(null);
  useEffect(() => {
    const style = getComputedStyle(document.documentElement),
      colour = (v) => style.getPropertyValue(v).trim();
    const axis = {
      stroke: colour('--quiet'),
      grid: { stroke: colour('--edge'), width: 1 },
      ticks: { show: false },
      font: '12px system-ui',
    };
    plot.current = new uPlot(
      {
        width: box.current.clientWidth,
        height,
        legend: { show: false },
        cursor: { y: false, drag: { x: false }, sync: { key: 'overview' } },
        hooks: { setCursor: [(u) => setUnder(u.cursor.idx ?? null)] },
        scales: {
          x: {
            range: (_, first) => {
              const now = Date.now() / 1000;
              return [Math.max(now - span, Math.min(first ?? now, now - span / 6)), now];
            },
          },
          y: { range: (_, __, max) => [0, Math.max(max * 1.15, 1)] },
        },
        axes: [
          { ...axis, space: 90, size: 28, values: (_, at) => at.map(clock) },
          { ...axis, size: 46 },
        ],
        series: [
          {},
          ...names.map((label, i) => ({
            label,
            stroke: colour('--' + tones[i]),
            width: 2,
            points: { show: false },
          })),
        ],
      },
      data,
      box.current,
    );
    const fit = new ResizeObserver(
      () => box.current && plot.current.setSize({ width: box.current.clientWidth, height }),
    );
    fit.observe(box.current);
    return () => {
      fit.disconnect();
      plot.current.destroy();
    };
  }, [names.join(), span]);
  useEffect(() => {
    plot.current?.setData(data);
  }, [data]);
  const value = (i, at) => `${names[i]} ${round(data[i + 1][at])}`,
    last = data[0].length - 1,
    at = under ?? last;
  return html`
    <figure class="chart">
      <figcaption>
        ${title}${' '}
        <small>${under == null ? unit : clock(data[0][at])}</small>
        <span>
          ${names.map(
            (_, i) => html`
              ${' '}
              <b class=${'tone-' + tones[i]}>${value(i, at)}</b>
            `,
          )}
        </span>
      </figcaption>
      <div
        ref=${box}
        role="img"
        aria-label=${`${title} (${unit}): ${names.map((_, i) => value(i, last)).join(', ')}`}
      ></div>
    </figure>
  `;
}

const round = (n) =>
  n == null || Number.isNaN(n) ? '–' : n >= 100 ? Math.round(n) : Number(n.toPrecision(2));
