// Charts over time, drawn by uPlot.
import { html, useEffect, useRef, useState } from '/admin/lib/preact-htm.js';
import uPlot from '/admin/lib/uplot.js';
import { locale } from '/admin/format.js';
import { language } from '/admin/words.js';

const day = 86400;

const clock = (s) =>
  new Date(s * 1000).toLocaleTimeString(locale(), { hour: 'numeric', minute: '2-digit' });

const utcDate = (s) =>
  new Date(s * 1000).toLocaleDateString(language, {
    month: 'short',
    day: 'numeric',
    timeZone: 'UTC',
  });

const utcMonth = (s) =>
  new Date(s * 1000).toLocaleDateString(language, { month: 'short', timeZone: 'UTC' });

const spansMonths = (u) => u.data[0].length > 120;

// dayTicks returns evenly spaced days, or the first days of months if the chart spans many.
function dayTicks(u) {
  const isFirst = (s) => new Date(s * 1000).getUTCDate() === 1;
  const candidates = spansMonths(u) ? u.data[0].filter(isFirst) : u.data[0];
  const step = Math.ceil(candidates.length / Math.max(Math.floor(u.width / 85), 1));
  return candidates.filter((_, i) => (candidates.length - 1 - i) % step === 0);
}

const compact = (n) =>
  n.toLocaleString(language, { notation: 'compact', maximumSignificantDigits: 3 });

const round = (n) => (n >= 100 ? Math.round(n) : Number(n.toPrecision(2)));

// recentLayout shows the last span seconds, or fewer if the cluster is young.
const recentLayout = (span) => ({
  height: 130,
  label: clock,
  scales: {
    x: {
      range: (_, first) => {
        const now = Date.now() / 1000;
        return [Math.max(now - span, Math.min(first ?? now, now - span / 6)), now];
      },
    },
    y: { range: (_, __, max) => [0, Math.max(max * 1.15, 1)] },
  },
  xAxis: { space: 90 },
});

// topOf returns the top of the value axis. Small counts get an axis without fractions.
const topOf = (max) => Math.max(max * 1.15, Number.isInteger(max) ? 4 : 0);

// dailyLayout shows one value for each UTC day. Values may be negative.
const dailyLayout = () => ({
  height: 170,
  label: utcDate,
  scales: {
    x: { time: false, range: (u) => [u.data[0][0] - day / 2, u.data[0].at(-1) + day / 2] },
    y: { range: (_, min, max) => [Math.min(min * 1.15, 0), topOf(max ?? 0)] },
  },
  xAxis: {
    splits: dayTicks,
    values: (u, ticks) => ticks.map(spansMonths(u) ? utcMonth : utcDate),
    grid: { show: false },
  },
  dots: true,
  yAxis: { values: (_, ticks) => ticks.map(compact) },
});

// axisWidth leaves room for the longest label, at up to 8 pixels for each character.
const axisWidth = (_, labels) =>
  Math.max(46, ...(labels ?? []).map((label) => 8 * String(label ?? '').length + 8));

// useDarkMode reports the color scheme, which a canvas cannot take from CSS.
function useDarkMode() {
  const [media] = useState(() => matchMedia('(prefers-color-scheme: dark)'));
  const [dark, setDark] = useState(media.matches);
  useEffect(() => {
    const update = () => setDark(media.matches);
    media.addEventListener('change', update);
    return () => media.removeEventListener('change', update);
  }, []);
  return dark;
}

function plotOptions({ layout, names, tones, bars }) {
  const style = getComputedStyle(document.documentElement);
  const color = (name) => style.getPropertyValue('--' + name).trim();
  const axis = {
    stroke: color('quiet'),
    grid: { stroke: color('edge'), width: 1 },
    ticks: { show: false },
    font: '12px system-ui',
  };
  const look = (tone) =>
    bars
      ? { fill: color(tone), width: 0, paths: uPlot.paths.bars({ size: [0.7, 40] }) }
      : {
          width: 2,
          points: layout.dots ? { size: 5, space: 9, fill: color(tone) } : { show: false },
        };
  return {
    height: layout.height,
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, sync: { key: 'page' } },
    scales: layout.scales,
    axes: [
      { ...axis, size: 28, values: (_, ticks) => ticks.map(layout.label), ...layout.xAxis },
      { ...axis, size: axisWidth, ...layout.yAxis },
    ],
    series: [
      {},
      ...names.map((label, i) => ({
        label,
        stroke: color(tones[i]),
        points: { show: false },
        ...look(tones[i]),
      })),
    ],
  };
}

/**
 * Chart draws series over time. Its legend has the values under the pointer, which all charts of a
 * page share. Without a pointer it has the last values.
 * @param {object} props
 * @param {string} props.title
 * @param {string} props.unit Shown after the title while there is no pointer.
 * @param {string[]} props.names One for each series.
 * @param {string[]} [props.tones] 'good', 'bad' or 'warn' if a series means that, otherwise 'info',
 *   'info2' or 'quiet'.
 * @param {(number | null)[][]} props.data The times in seconds, then the values of each series.
 * @param {number} [props.span] The seconds to show, up to now.
 * @param {boolean} [props.daily] Instead of span: the times are UTC midnights, and all are shown.
 * @param {boolean} [props.bars] Draw bars. Later series are drawn in front of earlier ones.
 * @param {(value: number) => string | number} [props.format] Formats a value in the legend.
 */
export function Chart(props) {
  const { title, unit, names, data, span, daily, bars } = props;
  const { tones = ['info', 'info2'], format = round } = props;
  const box = useRef(null);
  const plot = useRef(null);
  const [under, setUnder] = useState(null);
  const dark = useDarkMode();
  const layout = daily ? dailyLayout() : recentLayout(span);
  useEffect(() => {
    const options = {
      ...plotOptions({ layout, names, tones, bars }),
      width: box.current.clientWidth,
      hooks: { setCursor: [(u) => setUnder(u.cursor.idx ?? null)] },
    };
    plot.current = new uPlot(options, data, box.current);
    const fit = new ResizeObserver(() => {
      if (!box.current) return;
      plot.current.setSize({ width: box.current.clientWidth, height: layout.height });
    });
    fit.observe(box.current);
    return () => {
      fit.disconnect();
      plot.current.destroy();
    };
  }, [names.join(), span, bars, dark]);
  useEffect(() => {
    plot.current?.setData(data);
  }, [data]);

  const last = data[0].length - 1;
  const at = under == null || under > last ? last : under;
  const legend = (series, index) => {
    const value = data[series + 1][index];
    return `${names[series]} ${Number.isFinite(value) ? format(value) : '–'}`.trim();
  };
  return html`
    <figure class="chart">
      <figcaption>
        ${title}${' '}
        <small>${under == null ? unit : layout.label(data[0][at])}</small>
        <span>
          ${names.map(
            (_, i) => html`
              ${' '}
              <b class=${'tone-' + tones[i]}>${legend(i, at)}</b>
            `,
          )}
        </span>
      </figcaption>
      <div
        ref=${box}
        role="img"
        aria-label=${`${title} (${unit}): ${names.map((_, i) => legend(i, last)).join(', ')}`}
      ></div>
    </figure>
  `;
}
