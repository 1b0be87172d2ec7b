// Zooms the timeline, its plots and its list of events together. Without this script, they show the whole case.
// Text from nodes and logs is only ever handled as text.

/** @typedef {{start: number, end: number}} Period In seconds since the start of the case. */
/** @typedef {Period & {element: HTMLElement, row: HTMLTableRowElement | null}} Item Anything on the time axis. */

const MIN_VIEW_SECONDS = 0.005;
/** A link to a moment shows this much around it. */
const CONTEXT_SECONDS = 20;
const PIXELS_PER_TICK = 80;
/** A shorter drag is a click. */
const MIN_DRAG_PIXELS = 6;

const timeline = find(document, ".timeline");
const chart = find(timeline, ".chart");
const axis = find(timeline, ".axis");
const highlight = find(timeline, ".highlight");

/** @type {Period} */
const wholeCase = { start: 0, end: Number(timeline.dataset.length) };
const items = findAll(chart, "[data-start]").map(readItem);
const plots = findAll(chart, ".plot").map(readPlot);

let view = wholeCase;
/** @type {Item | undefined} */
let selected;
/** @type {number | undefined} */
let dragStartX;

/** @param {ParentNode} parent @param {string} selector */
function findAll(parent, selector) {
  return /** @type {HTMLElement[]} */ ([...parent.querySelectorAll(selector)]);
}

/** @param {ParentNode} parent @param {string} selector */
function find(parent, selector) {
  return /** @type {HTMLElement} */ (parent.querySelector(selector));
}

/** @param {HTMLElement} element @returns {Item} */
function readItem(element) {
  const row = /** @type {HTMLTableRowElement | null} */ (document.getElementById(`row-${element.id}`));
  return { element, row, start: Number(element.dataset.start), end: Number(element.dataset.end) };
}

/** @param {HTMLElement} figure */
function readPlot(figure) {
  const peaks = findAll(figure, "data");
  const lines = findAll(figure, "g").map((line, index) => ({
    pieces: [...line.querySelectorAll("polyline")].map((piece) => [...piece.points].map(({ x, y }) => ({ x, y }))),
    peak: peaks[index],
  }));
  return { svg: find(figure, "svg"), lines };
}

/** @param {Period} period */
function lengthOf(period) {
  return period.end - period.start;
}

/** @param {Period} period */
function middleOf(period) {
  return (period.start + period.end) / 2;
}

/** @param {number} middle @param {number} length @returns {Period} */
function around(middle, length) {
  return { start: middle - length / 2, end: middle + length / 2 };
}

/** @param {Period} period */
function isInView({ start, end }) {
  return start <= view.end && view.start <= end;
}

/** Cuts the element off at the edges of the view, so that a long bar keeps its text.
 * @param {HTMLElement} element @param {Period} period */
function place(element, period) {
  element.hidden = !isInView(period);
  const start = Math.max(period.start, view.start);
  const end = Math.min(period.end, view.end);
  element.style.left = `${((start - view.start) / lengthOf(view)) * 100}%`;
  element.style.width = `${(Math.max(end - start, 0) / lengthOf(view)) * 100}%`;
}

function drawAxis() {
  const minStep = Math.max((lengthOf(view) * PIXELS_PER_TICK) / axis.clientWidth, 0.001);
  const power = 10 ** Math.floor(Math.log10(minStep));
  const step = power * ([1, 2, 5].find((factor) => factor * power >= minStep) ?? 10);
  const decimals = Math.max(0, Math.ceil(-Math.log10(step)));

  // A label must not be cut off at the edge.
  const lastTick = view.end - minStep * 0.75;

  axis.replaceChildren();
  for (let index = Math.ceil(view.start / step); index * step <= lastTick; index++) {
    const tick = axis.appendChild(document.createElement("span"));
    tick.textContent = `${(index * step).toFixed(decimals)}s`;
    place(tick, around(index * step, 0));
  }
}

/** @param {{y: number}[]} points */
function highestOf(points) {
  return points.reduce((highest, { y }) => Math.max(highest, y), 0);
}

/** @param {ReturnType<typeof readPlot>} plot */
function drawPlot({ svg, lines }) {
  let top = 0.01;
  for (const { pieces, peak } of lines) {
    const inView = pieces.flat().filter(({ x }) => view.start <= x && x <= view.end);
    peak.textContent = inView.length > 0 ? highestOf(inView).toFixed(2) : "–";

    // The lines to the nearest points outside must fit in too.
    const connected = pieces.flatMap((points) =>
      points.filter(({ x }, index) => isInView({ start: points[index - 1]?.x ?? x, end: points[index + 1]?.x ?? x })),
    );
    top = Math.max(top, highestOf(connected));
  }
  svg.setAttribute("viewBox", `${view.start} 0 ${lengthOf(view)} ${top}`);
}

/** @param {Period | undefined} period */
function drawHighlight(period) {
  highlight.hidden = true;
  if (period) place(highlight, period);
}

/** Shows this period, moved or shortened as far as it must be to fit into the case.
 * @param {Period} period */
function show(period) {
  const length = Math.min(Math.max(lengthOf(period), MIN_VIEW_SECONDS), wholeCase.end);
  const start = Math.max(Math.min(middleOf(period) - length / 2, wholeCase.end - length), 0);
  view = { start, end: start + length };

  drawAxis();
  for (const item of items) {
    place(item.element, item);
    if (item.row) item.row.hidden = !isInView(item);
  }
  plots.forEach(drawPlot);
  drawHighlight(selected);
  find(timeline, "output").textContent = `${view.start.toFixed(3)}s to ${view.end.toFixed(3)}s`;
}

/** The address keeps the view, for a reload or a colleague.
 * @param {Period} period */
function zoomTo(period) {
  show(period);
  history.replaceState(null, "", `#view=${view.start.toFixed(3)}-${view.end.toFixed(3)}`);
}

/** @param {HTMLTableRowElement} row */
function describe(row) {
  const [start, end, duration, lane, event] = [...row.cells].map((cell) => cell.textContent);
  return `${end ? `${start} to ${end} (${duration})` : start} · ${lane}: ${event}`;
}

/** @param {Item} item */
function select(item) {
  selected?.element.classList.remove("selected");
  selected = item;
  item.element.classList.add("selected");
  find(timeline, ".selection").textContent = item.row && describe(item.row);
  drawHighlight(item);
}

/** The view in which an item can be read. @param {Item} item */
function surroundingsOf(item) {
  return around(middleOf(item), lengthOf(item) * 3 || Math.min(lengthOf(view), CONTEXT_SECONDS));
}

function followAddress() {
  const [, start, end] = location.hash.match(/^#view=(\d+\.\d+)-(\d+\.\d+)$/) ?? [];
  const target = items.find((item) => item.row && `#${item.element.id}` === location.hash);
  if (target) {
    select(target);
    show(surroundingsOf(target));
    target.element.focus({ preventScroll: true });
    target.element.scrollIntoView({ block: "center" });
  } else if (start) {
    show({ start: Number(start), end: Number(end) });
  } else if (!location.hash) {
    show(wholeCase);
  }
}

/** The view after a key or its button; none for another key. @param {string} key */
function viewAfter(key) {
  const length = lengthOf(view);
  const isOnSelection = selected && isInView(around(middleOf(selected), 0));
  const focus = middleOf((isOnSelection && selected) || view);
  return new Map([
    ["+", around(focus, length / 2)],
    ["=", around(focus, length / 2)],
    ["-", around(middleOf(view), length * 2)],
    ["ArrowLeft", around(middleOf(view) - length / 4, length)],
    ["ArrowRight", around(middleOf(view) + length / 4, length)],
    ["0", wholeCase],
  ]).get(key);
}

/** @param {number} x */
function timeAt(x) {
  const { left, width } = axis.getBoundingClientRect();
  return view.start + Math.min(Math.max((x - left) / width, 0), 1) * lengthOf(view);
}

/** @param {PointerEvent} event @returns {Period | undefined} */
function draggedPeriod({ clientX }) {
  if (dragStartX === undefined || Math.abs(clientX - dragStartX) < MIN_DRAG_PIXELS) return undefined;
  return { start: timeAt(Math.min(dragStartX, clientX)), end: timeAt(Math.max(dragStartX, clientX)) };
}

function endDrag() {
  dragStartX = undefined;
  drawHighlight(selected);
}

timeline.addEventListener("pointerdown", (event) => {
  if (event.button === 0 && event.target instanceof Element && event.target.closest(".track, .axis")) {
    dragStartX = event.clientX;
  }
});
addEventListener("pointermove", (event) => {
  if (dragStartX !== undefined) drawHighlight(draggedPeriod(event));
});
addEventListener("pointerup", (event) => {
  const period = draggedPeriod(event);
  endDrag();
  if (period) zoomTo(period);
});
addEventListener("pointercancel", endDrag);

timeline.addEventListener("keydown", (event) => {
  const period = viewAfter(event.key);
  if (!period || event.ctrlKey || event.metaKey || event.altKey) return;
  event.preventDefault();
  zoomTo(period);
  // A bar that leaves the view would take the focus with it.
  if (event.target instanceof HTMLElement && event.target.hidden) chart.focus({ preventScroll: true });
});
for (const button of timeline.querySelectorAll("button")) {
  button.addEventListener("click", () => zoomTo(viewAfter(button.value) ?? view));
}

for (const item of items) {
  if (!item.row) continue;
  item.element.title = describe(item.row);
  item.element.draggable = false;
  item.element.addEventListener("dblclick", () => zoomTo(surroundingsOf(item)));
  item.element.addEventListener("click", (event) => {
    // The key Enter follows the link to the item's row.
    if (event.detail === 0) return;
    event.preventDefault();
    select(item);
  });
}

addEventListener("hashchange", followAddress);
addEventListener("resize", drawAxis);
timeline.classList.add("zoomable");
for (const element of findAll(document, "[data-needs-script]")) element.hidden = false;
show(wholeCase);
followAddress();
if (location.hash.startsWith("#view=")) timeline.scrollIntoView();
