// Curves over the last minutes.
import {h, svg} from './dom.js';

const HEIGHT = 170;
const LEFT = 52;
const BOTTOM = 20;
const TOP = 8;

// The smallest of 1, 2, 5, 10, 20... that is not below the value.
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(Math.max(value, 1e-3)));
  return [1, 2, 5, 10].map((step) => step * power).find((step) => step >= value);
}

// `series` has a name, a class and the values of each curve, the latest last.
export function chart(title, width, seconds, series, format) {
  const most = roundUp(Math.max(2, ...series.flatMap(({values}) => values)));
  const x = (i, count) => LEFT + ((width - LEFT - 4) * (seconds - count + i)) / (seconds - 1);
  const y = (value) => TOP + (HEIGHT - TOP - BOTTOM) * (1 - value / most);
  const lines = [0, 0.5, 1].map((part) => [
    svg('line', {class: 'grid', x1: LEFT, x2: width, y1: y(part * most), y2: y(part * most)}),
    svg('text', {x: LEFT - 6, y: y(part * most) + 4, 'text-anchor': 'end'}, format(part * most)),
  ]);
  const curves = series.map(({kind, values}) =>
    svg('polyline', {
      class: `curve ${kind}`,
      points: values.map((value, i) => `${x(i, values.length).toFixed(1)},${y(value).toFixed(1)}`).join(' '),
    }));
  const latest = series.map(({name, values}) => `${name} ${format(values.at(-1) ?? 0)}`).join(', ');
  return h('figure', {class: 'chart'},
    h('h2', null, title),
    h('p', {class: 'key'}, series.map(({name, kind, values}) =>
      h('span', {class: kind}, `${name} ${format(values.at(-1) ?? 0)}`))),
    svg('svg', {viewBox: `0 0 ${width} ${HEIGHT}`, height: HEIGHT, role: 'img', 'aria-label': `${title}: ${latest}`},
      lines, curves,
      svg('text', {x: LEFT, y: HEIGHT - 4}, `${Math.round(seconds / 60)} min ago`),
      svg('text', {x: width - 4, y: HEIGHT - 4, 'text-anchor': 'end'}, 'now')));
}
