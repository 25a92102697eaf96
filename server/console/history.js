// The load of the last hour. Each node remembers its own, in periods that end at the same moments on all of them.
import {api} from './request.js';

export const PERIOD = 10_000;
const HOUR = 3_600_000;

// For each node's name, its samples by the end of their period.
const samples = new Map();
// When each node last answered, by this browser's clock.
const heard = new Map();

// Reads what is new since the last call.
export async function readHistory(names) {
  const began = Date.now();
  const since = Math.min(began, ...names.map((name) => heard.get(name) ?? 0));
  const missing = names.length === 0 ? HOUR : Math.min(HOUR, began - since + 2 * PERIOD);
  const {nodes} = await api('nodes', {history_seconds: Math.ceil(missing / 1000)});
  for (const node of nodes.filter(({error}) => !error)) {
    const own = samples.get(node.name) ?? new Map();
    for (const sample of node.history) own.set(Math.floor(sample.time_ms / PERIOD) * PERIOD, sample);
    for (const time of [...own.keys()].slice(0, -HOUR / PERIOD)) own.delete(time);
    samples.set(node.name, own);
    heard.set(node.name, began);
  }
}

// Returns the points of a curve, as pairs of a time and a value. `combine` makes one value of the samples that the nodes
// have for a time. The last point is the last second. A period that is not over on every node is left out.
export function curve(nodes, combine) {
  const live = nodes.filter((node) => node.load);
  const histories = nodes.map(({name}) => samples.get(name) ?? new Map());
  const ends = live.map(({name}) => [...samples.get(name)?.keys() ?? []].at(-1) ?? Infinity);
  const times = [...new Set(histories.flatMap((own) => [...own.keys()]))].filter((time) => time <= Math.min(...ends));
  const points = times.sort((a, b) => a - b).map((time) => [time, combine(histories.map((own) => own.get(time)).filter(Boolean))]);
  if (live.length > 0) points.push([Math.max(...live.map(({load}) => Number(load.time_ms))), combine(live.map(({load}) => load))]);
  return points;
}

const valuesOf = (field, list) => list.map((sample) => Number(sample[field]));
export const sum = (field) => (list) => valuesOf(field, list).reduce((a, b) => a + b, 0);
export const highest = (field) => (list) => Math.max(...valuesOf(field, list));
export const mean = (field) => (list) => sum(field)(list) / list.length;
