// The runs of one workflow, on its type's page, with the columns and the filter of `troupe workflow list`.
import {counted, dateTime, field, h, href, link, searchForm, submit, table} from './dom.js';
import {ROWS, STORED_PACE, listing} from './load.js';
import {api, readPages} from './request.js';
import {errorText, isTime, statusOf} from './workflow_run.js';

// A stuck run is a running one whose function or step has an error.
const FILTERS = ['all', 'failed', 'stuck', 'running', 'pending', 'completed', 'cancelled'];

// For a type whose declaration is not known, as to a user without the monitor permission.
export const hasRuns = (type) => api('virtual/runs', {type, page_size: ROWS}).then(({runs}) => runs.length > 0, () => false);

function readRuns(type, filter, limit) {
  const statuses = {all: '', stuck: 'RUNNING'}[filter] ?? filter.toUpperCase();
  return readPages('virtual/runs', 'runs', limit, {type, statuses}, (run) => filter !== 'stuck' || run.stuck_error);
}

function runRow(run) {
  const error = run.error ? errorText(run.error) : run.stuck_error;
  return [link('actor', run.actor, run.actor.slice(run.actor.indexOf(':') + 1)), statusOf(run),
    isTime(run.started_ms) && dateTime(run.started_ms), isTime(run.ended_ms) && dateTime(run.ended_ms),
    error && h('span', {class: 'bad brief'}, error)];
}

export function runListing(type) {
  const status = h('select', {id: 'run-status'}, FILTERS.map((each) => h('option', null, each)));
  // A pasted name has the type in front, and often a space behind.
  const address = (text) => href('actor', text.trim().startsWith(`${type}:`) ? text.trim() : `${type}:${text.trim()}`);
  const runs = listing('runs', 'Runs', STORED_PACE, async (limit) => {
    const filter = status.value;
    const {items, more} = await readRuns(type, filter, limit);
    const none = more ? 'None found so far.' : filter === 'all' ? 'No runs.' : `No run is ${filter}.`;
    return {more, content: [items.length > 0 && table(['ID', 'Status', 'Started', 'Ended', 'Error'], items.map(runRow)),
      h('p', {class: 'quiet', id: 'listed'}, items.length > 0 ? `${counted(items.length, 'run', 'runs')}${more ? ' shown' : ''}` : none)]};
  }, searchForm('ID', field('run-id', {type: 'search', required: true}), address, submit('Open'), h('label', null, 'Status', status)));
  status.onchange = runs.restartSoon;
  return runs;
}
