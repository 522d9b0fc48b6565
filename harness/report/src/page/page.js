// Draws a run's timeline from the JSON in #data. Data is inserted only as text, never as HTML.
"use strict";
(() => {
  const $ = (id) => document.getElementById(id);
  // A run without operations has no timeline.
  if (!$("lanes")) return;
  const data = JSON.parse($("data").textContent);
  const ops = decode(data.operations);
  const GUTTER = 54, RIGHT = 10, AXIS = 20, FAULT_ROW = 16;
  const OUTCOMES = { o: "ok", f: "fail", i: "info" };

  // ---- Decoding the columns of operations ----

  function decode(columns) {
    const count = columns.index.length;
    const index = new Float64Array(count), start = new Float64Array(count), end = new Float64Array(count);
    const lanes = data.lanes.map(() => ({ ops: [], reach: [] }));
    for (let at = 0, i = 0, t = 0; at < count; at++) {
      index[at] = i += columns.index[at];
      start[at] = t += columns.invoked[at];
      const took = columns.took[at];
      end[at] = took === null ? data.end : t + took;
      const lane = lanes[columns.lane[at]], last = lane.reach.length - 1;
      lane.ops.push(at);
      // The latest end so far, so that a search finds the first operation that reaches into the view.
      lane.reach.push(last < 0 ? end[at] : Math.max(lane.reach[last], end[at]));
    }
    return { ...columns, count, index, start, end, lanes };
  }

  const text = (value) => (value === null || value === undefined ? "null" : value);
  function title(op) {
    const f = data.functions[ops.f[op]], value = ops.value[op], what = `${f} ${data.keys[ops.key[op]]}`.trim();
    if (f === "read") return what + (ops.outcome[op] === "o" ? ` → ${text(value)}` : "");
    return what + (value === null ? "" : f === "write" ? ` = ${value}` : ` ${value}`);
  }
  function firstAtLeast(sorted, wanted) {
    let low = 0, high = sorted.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (sorted[middle] < wanted) low = middle + 1; else high = middle;
    }
    return low;
  }

  // ---- The visible time range ----

  const whole = { from: 0, to: Math.max(data.end, 1) * 1.005 };
  const view = { ...whole };
  let finding = null, selected = null, hovered = null, width = 0, frame = 0, colors = {};

  const x = (time) => GUTTER + ((time - view.from) / (view.to - view.from)) * (width - GUTTER - RIGHT);
  const time = (px) => view.from + ((px - GUTTER) / (width - GUTTER - RIGHT)) * (view.to - view.from);
  function show(from, to) {
    const least = 2000, span = Math.min(Math.max(to - from, least), whole.to);
    const middle = (from + to) / 2;
    view.from = Math.min(Math.max(middle - span / 2, 0), whole.to - span);
    view.to = view.from + span;
    redraw();
  }
  const zoom = (factor, around = (view.from + view.to) / 2) =>
    show(around - (around - view.from) * factor, around + (view.to - around) * factor);
  const pan = (share) => show(view.from + share * (view.to - view.from), view.to + share * (view.to - view.from));

  const UNITS = [[1e9, "s"], [1e6, "ms"], [1e3, "µs"], [1, "ns"]];
  function duration(ns) {
    const [size, unit] = UNITS.find(([size]) => ns >= size) || UNITS[3];
    return `${(ns / size).toFixed(ns / size < 10 && size > 1 ? 2 : ns / size < 100 && size > 1 ? 1 : 0)} ${unit}`;
  }
  const moment = (ns, digits = 3) => `${(ns / 1e9).toFixed(digits)} s`;
  function ticks() {
    const room = Math.max(2, Math.floor((width - GUTTER) / 90)), least = (view.to - view.from) / room;
    const power = 10 ** Math.floor(Math.log10(least));
    const step = [1, 2, 5, 10].map((factor) => factor * power).find((step) => step >= least);
    const digits = Math.max(0, -Math.floor(Math.log10(step / 1e9) + 1e-9));
    const found = [];
    for (let at = Math.ceil(view.from / step) * step; at < view.to; at += step) found.push([at, `${(at / 1e9).toFixed(digits)} s`]);
    return found;
  }

  // ---- Drawing ----

  const faults = data.faults.filter((fault) => fault.from !== null).map((fault) => ({ ...fault, to: fault.to ?? data.end }));
  const rowEnds = [];
  for (const fault of faults) {
    let row = rowEnds.findIndex((end) => end <= fault.from);
    if (row < 0) row = rowEnds.length;
    rowEnds[row] = fault.to;
    fault.row = row;
  }
  const top = AXIS + rowEnds.length * FAULT_ROW + 6;
  // With few lanes, the lanes are tall enough for labels.
  const laneHeight = Math.max(4, Math.min(data.lanes.length > 6 ? 22 : 38, Math.floor(640 / Math.max(1, data.lanes.length))));
  const barHeight = Math.min(laneHeight - 2, 20);

  const canvas = (element, height, draw) => ({ element, height, draw, context: element.getContext("2d") });
  const panels = [
    canvas($("overview"), 30, drawOverview),
    canvas($("lanes"), top + data.lanes.length * laneHeight + 8, drawLanes),
  ];
  // Each plot shows the entire run, with a frame around the timeline's visible range.
  const plots = [...document.querySelectorAll(".plot")], frames = plots.map((plot) => plot.appendChild(document.createElement("i")));
  const [plotWidth, plotLeft, plotRight] = ["width", "left", "right"].map((name) => Number($("plots").dataset[name]));
  const plotShare = (time) => (plotLeft + Math.min(1, time / Math.max(data.end, 1)) * (plotWidth - plotLeft - plotRight)) / plotWidth;

  function readColors() {
    const style = getComputedStyle(document.documentElement);
    for (const name of ["ink", "soft", "line", "paper", "ok", "fail", "info", "mark", "band", "band-ink", "accent", "good"]) {
      colors[name] = style.getPropertyValue(`--${name}`).trim();
    }
  }
  const redraw = () => { frame ||= requestAnimationFrame(drawAll); };
  function drawAll() {
    frame = 0;
    const ratio = window.devicePixelRatio || 1;
    for (const { element, height, draw, context } of panels) {
      width = element.clientWidth;
      if (width < GUTTER + 20) continue;
      const [w, h] = [Math.round(width * ratio), Math.round(height * ratio)];
      if (element.width !== w || element.height !== h) {
        [element.width, element.height] = [w, h];
        element.style.height = `${height}px`;
      }
      context.setTransform(ratio, 0, 0, ratio, 0, 0);
      context.clearRect(0, 0, width, height);
      context.font = "11px system-ui, sans-serif";
      context.textBaseline = "middle";
      draw(context, height);
    }
    for (const { style } of frames) {
      style.display = view.to - view.from < whole.to ? "block" : "none";
      style.left = `${100 * plotShare(view.from)}%`;
      style.width = `${100 * (plotShare(view.to) - plotShare(view.from))}%`;
    }
  }

  function clipped(g, height, draw) {
    g.save();
    g.beginPath();
    g.rect(GUTTER, 0, width - GUTTER - RIGHT, height);
    g.clip();
    draw();
    g.restore();
  }
  function bands(g, from, height) {
    g.fillStyle = colors.band;
    for (const fault of faults) {
      const left = Math.max(x(fault.from), GUTTER), right = Math.min(x(fault.to), width - RIGHT);
      if (right > left) g.fillRect(left, from, Math.max(right - left, 1), height - from);
    }
  }
  function fitted(g, label, room) {
    if (room < 14) return "";
    if (g.measureText(label).width <= room) return label;
    const count = Math.floor(label.length * room / g.measureText(label).width) - 1;
    return count < 2 ? "" : `${label.slice(0, count)}…`;
  }

  // Never truncate a fault's ID, because the rest would name another fault.
  const named = (g, { id, name }, room) => {
    const own = g.measureText(id).width;
    return own > room ? "" : own + 30 > room ? id : fitted(g, `${id} ${name}`, room);
  };

  function drawLanes(g, height) {
    bands(g, top - 3, height);
    g.fillStyle = colors.soft;
    g.textAlign = "right";
    const every = Math.ceil(12 / laneHeight);
    data.lanes.forEach((name, lane) => {
      if (lane % every === 0) g.fillText(name, GUTTER - 8, top + (lane + 0.5) * laneHeight);
    });
    clipped(g, height, () => {
      g.textAlign = "left";
      g.strokeStyle = colors.line;
      g.lineWidth = 1;
      for (const [at, label] of ticks()) {
        const px = Math.round(x(at)) + 0.5;
        g.fillStyle = colors.soft;
        g.fillText(label, px + 4, AXIS / 2);
        g.beginPath(); g.moveTo(px, 2); g.lineTo(px, height); g.stroke();
      }
      for (const fault of faults) {
        const left = Math.max(x(fault.from), GUTTER), right = Math.min(x(fault.to), width - RIGHT), y = AXIS + fault.row * FAULT_ROW;
        if (right < left) continue;
        g.fillStyle = colors["band-ink"];
        g.fillRect(left, y + FAULT_ROW - 4, Math.max(right - left, 2), 2);
        g.fillStyle = colors.ink;
        g.fillText(named(g, fault, right - left - 2), left + 1, y + 5);
      }
      const marked = new Set(finding === null ? [] : [...data.findings[finding].named, ...data.findings[finding].added]);
      ops.lanes.forEach((lane, number) => drawLane(g, lane, top + number * laneHeight));
      if (finding !== null) drawFinding(g, marked);
      for (const [op, color] of [[hovered, colors.ink], [selected, colors.accent]]) if (op !== null) outline(g, op, color, 2);
    });
  }

  // `ok` is a low bar, `fail` a hollow bar with a cross, and `info` a dashed line.
  function drawLane(g, lane, y) {
    const bar = Math.max(2, Math.round(barHeight * 0.6)), low = y + (laneHeight - bar) / 2;
    const others = [], wide = [];
    let from = -1, to = -2;
    g.fillStyle = colors.ok;
    const flush = () => { if (to > from) g.fillRect(from, low, to - from, bar); };
    for (let at = firstAtLeast(lane.reach, view.from); at < lane.ops.length; at++) {
      const op = lane.ops[at];
      if (ops.start[op] > view.to) break;
      if (ops.outcome[op] !== "o") { others.push(op); continue; }
      const left = x(ops.start[op]), right = x(ops.end[op]);
      if (right - left > 3) {
        g.fillRect(left, low, right - left - 1, bar);
        if (right - left > 80 && bar > 10) wide.push([op, left, right]);
      } else if (left <= to + 0.5) {
        to = Math.max(to, right, left + 1);
      } else {
        flush();
        [from, to] = [left, Math.max(right, left + 1)];
      }
    }
    flush();
    g.fillStyle = colors.ink;
    for (const [op, left, right] of wide) {
      const begin = Math.max(left, GUTTER) + 4;
      g.fillText(fitted(g, title(op), Math.min(right, width - RIGHT) - begin - 4), begin, y + laneHeight / 2 + 0.5);
    }
    // Draw one path per outcome and one mark per pixel: a partition causes thousands.
    const middle = y + laneHeight / 2;
    for (const [outcome, color, dash] of [["i", colors.info, [3, 2]], ["f", colors.fail, []]]) {
      g.fillStyle = g.strokeStyle = color;
      g.lineWidth = 1.25;
      g.setLineDash(dash);
      g.beginPath();
      let marked = -Infinity;
      for (const op of others) {
        if (ops.outcome[op] !== outcome) continue;
        // Clip the line, because the browser computes dashes for its entire length.
        const left = Math.max(x(ops.start[op]), 0), right = Math.min(x(ops.end[op]), width);
        if (outcome === "i") {
          g.fillRect(left, low, 2, bar);
          g.moveTo(left, middle); g.lineTo(Math.max(right, left + 4), middle);
        } else if (right - left >= 6 && laneHeight >= 8) {
          const centre = (left + right) / 2, arm = Math.min(3, bar / 2 - 1);
          g.rect(left + 0.5, low + 0.5, right - left - 1, bar - 1);
          for (const side of [-1, 1]) { g.moveTo(centre - arm, middle - side * arm); g.lineTo(centre + arm, middle + side * arm); }
        } else if (left >= marked + 1) {
          g.fillRect(marked = left, y + 1, 1.5, laneHeight - 2);
        }
      }
      g.stroke();
    }
  }

  function box(op) {
    const left = x(ops.start[op]), right = Math.max(x(ops.end[op]), left + 5);
    return { left, right, middle: top + (ops.lane[op] + 0.5) * laneHeight };
  }
  function outline(g, op, color, line) {
    const { left, right, middle } = box(op);
    g.strokeStyle = color;
    g.lineWidth = line;
    g.strokeRect(left - 1, middle - barHeight / 2, right - left + 2, barHeight);
  }
  function label(g, words, left, middle, color) {
    const room = g.measureText(words).width;
    const start = Math.max(GUTTER + 2, Math.min(left, width - RIGHT - room - 8));
    g.fillStyle = colors.paper;
    g.fillRect(start - 3, middle - 7, room + 6, 14);
    g.fillStyle = color;
    g.fillText(words, start, middle);
  }
  function drawFinding(g, marked) {
    const { arrows, named } = data.findings[finding];
    for (const op of marked) {
      const { left, right, middle } = box(op);
      g.fillStyle = colors.mark;
      if (named.includes(op)) g.fillRect(left, middle - barHeight / 2 + 1, right - left - (right - left > 8 ? 1.5 : 0), barHeight - 2);
      outline(g, op, colors.mark, 1.5);
    }
    if (marked.size > 1 && box(Math.max(...marked)).left - box(Math.min(...marked)).left < 60) { drawFar(g, marked); return; }
    arrows.forEach(({ from, to }, number) => {
      const one = box(from), other = box(to), back = other.left < one.right - 1, centre = ({ left, right }) => (left + right) / 2;
      // If the operations overlap, connect their centers.
      const [ax, bx] = !back ? [one.right, other.left] : other.right <= one.left ? [one.left, other.right] : [centre(one), centre(other)];
      // Two arrows in opposite directions bend to opposite sides.
      const side = from > to && arrows.some((arrow) => arrow.from === to && arrow.to === from) ? -1 : 1;
      const bend = side * ((one.middle === other.middle ? 26 : 0) + (back ? 34 : 0)), cx = (ax + bx) / 2, cy = (one.middle + other.middle) / 2 + bend;
      g.strokeStyle = g.fillStyle = colors.ink;
      g.lineWidth = 1.25;
      g.setLineDash(back ? [4, 3] : []);
      g.beginPath(); g.moveTo(ax, one.middle); g.quadraticCurveTo(cx, cy, bx, other.middle); g.stroke();
      g.setLineDash([]);
      const angle = Math.atan2(other.middle - cy, bx - cx || 0.001);
      g.beginPath(); g.moveTo(bx, other.middle);
      for (const side of [-0.4, 0.4]) g.lineTo(bx - 8 * Math.cos(angle + side), other.middle - 8 * Math.sin(angle + side));
      g.fill();
      const [mx, my] = [(ax + 2 * cx + bx) / 4, (one.middle + 2 * cy + other.middle) / 4];
      g.beginPath(); g.arc(mx, my, 7.5, 0, 7); g.fill();
      g.fillStyle = colors.paper;
      g.textAlign = "center"; g.fillText(String(number + 1), mx, my + 0.5); g.textAlign = "left";
    });
    const taken = [];
    for (const op of [...marked].sort((a, b) => a - b)) {
      const words = `op ${ops.index[op]}: ${fitted(g, title(op), 220)}`, room = g.measureText(words).width + 8;
      const left = Math.min(box(op).right - box(op).left > 60 ? box(op).left : box(op).right + 6, width - RIGHT - room);
      let middle = box(op).middle - Math.min(laneHeight * 0.9, barHeight / 2 + 8);
      while (taken.some((other) => Math.abs(other.middle - middle) < 14 && left < other.right && other.left < left + room)) middle += laneHeight * 1.8;
      taken.push({ left, right: left + room, middle });
      label(g, words, left, middle, colors.mark);
    }
  }
  // Marks a violation when the view is zoomed out too far for arrows.
  function drawFar(g, marked) {
    const left = box(Math.min(...marked)).left;
    g.fillStyle = colors.mark;
    g.fillRect(left - 1, top - 2, 1.5, laneHeight * data.lanes.length);
    label(g, `violation: ${data.findings[finding].checker}`, left + 6, top + 4, colors.mark);
  }

  const { step } = data.series, steps = data.series.ok.length;
  // The final reads come in a burst. Scaling to that peak would flatten the rest of the chart.
  const usual = (values) => Math.max(1, 1.5 * [...values].sort((a, b) => a - b)[Math.floor(values.length * 0.9)]);
  // Draws the entire run, with a frame around the visible range.
  function drawOverview(g, height) {
    const { ok, fail, info } = data.series, high = usual(ok), shown = { ...view };
    Object.assign(view, whole);
    bands(g, 0, height);
    clipped(g, height, () => {
      for (let at = 0; at < steps; at++) {
        const left = Math.round(x(at * step)), wide = Math.max(1, Math.round(x((at + 1) * step)) - left);
        g.fillStyle = colors.ok;
        g.fillRect(left, height, wide, -Math.min(1, ok[at] / high) * (height - 6));
        g.fillStyle = colors.fail;
        if (fail[at] + info[at]) g.fillRect(left, 0, wide, 3);
      }
      g.fillStyle = colors.mark;
      for (const { named } of data.findings.filter(({ allowed }) => !allowed)) for (const op of named) g.fillRect(x(ops.start[op]) - 1, 0, 2.5, height);
    });
    const [left, right] = [x(shown.from), x(shown.to)];
    Object.assign(view, shown);
    if (right - left > width - GUTTER - RIGHT - 4) return;
    g.strokeStyle = colors.accent; g.lineWidth = 1.5;
    g.strokeRect(left + 0.75, 0.75, Math.max(right - left - 1.5, 2), height - 1.5);
  }
