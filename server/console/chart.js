// Curves over the last hour, or over as much of it as is known.
import {h, svg} from './dom.js';
import {PERIOD} from './history.js';

const HEIGHT = 140;
const LEFT = 56;
const BOTTOM = 20;
const TOP = 8;
const MINUTE = 60_000;
export const COLORS = ['first', 'second', 'third', 'fourth', 'fifth'];

// The smallest of 1, 2, 4, 10, 20... that is not below the value. Half of it is a round number too.
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 4, 10].map((step) => step * power).find((step) => step >= value);
}

// Each of `series` has a `name`, the `points` of history.js, and perhaps a `color`. The axis ends at a round number
// of `unit`s, which is at least `least`.
export function chart(title, width, series, format, least, unit = 1) {
  const all = series.flatMap(({points}) => points);
  const now = Math.max(0, ...all.map(([time]) => time));
  const known = now - Math.min(now, ...all.map(([time]) => time));
  const minutes = [2, 5, 10, 20, 30].find((each) => each * MINUTE >= known) ?? 60;
  const shown = ([time]) => now - time <= minutes * MINUTE;
  const most = unit * roundUp(Math.max(least, ...all.filter(shown).map(([, value]) => value / unit)));
  const x = (time) => width - 2 - ((width - 2 - LEFT) * (now - time)) / (minutes * MINUTE);
  const y = (value) => TOP + (HEIGHT - TOP - BOTTOM) * (1 - value / most);
  const grid = [0, most / 2, most].map((value) => [
    svg('line', {class: 'grid', x1: LEFT, x2: width, y1: y(value), y2: y(value)}),
    svg('text', {x: LEFT - 6, y: y(value) + 4, 'text-anchor': 'end'}, format(value)),
  ]);
  // A node that was down leaves a gap.
  const path = (points) => points.map(([time, value], i) =>
    `${i > 0 && time - points[i - 1][0] <= 3 * PERIOD ? 'L' : 'M'}${x(time).toFixed(1)},${y(value).toFixed(1)}`).join('');
  const curves = series.map(({name, points, color}, i) => {
    const [time, value] = points.at(-1) ?? [];
    return {color: color ?? COLORS[i], d: path(points.filter(shown)), label: `${name} ${now - time < PERIOD ? format(value) : '–'}`};
  });
  return h('figure', {class: 'chart'},
    h('h3', null, title),
    h('p', {class: 'key'}, curves.map(({color, label}) => h('span', {class: color}, label))),
    svg('svg', {viewBox: `0 0 ${width} ${HEIGHT}`, height: HEIGHT, role: 'img',
      'aria-label': `${title}: ${curves.map(({label}) => label).join(', ')}`},
    grid, curves.map(({color, d}) => svg('path', {class: `curve ${color}`, d})).reverse(),
    svg('text', {x: LEFT, y: HEIGHT - 4}, `${minutes} min ago`),
    svg('text', {x: width, y: HEIGHT - 4, 'text-anchor': 'end'}, 'now')));
}
