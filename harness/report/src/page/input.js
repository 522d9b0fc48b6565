
  // ---- Hit testing ----

  function operationAt(px, py) {
    const lane = ops.lanes[Math.floor((py - top) / laneHeight)];
    if (!lane || px < GUTTER) return null;
    const reach = 5 * (view.to - view.from) / width, at = time(px);
    let best = null, nearest = Infinity;
    for (let place = firstAtLeast(lane.reach, at - reach); place < lane.ops.length; place++) {
      const op = lane.ops[place];
      if (ops.start[op] > at + reach) break;
      const away = Math.max(ops.start[op] - at, at - ops.end[op], 0);
      // On a tie, prefer the shorter operation, which is harder to hit.
      if (away < nearest || (away === nearest && ops.end[op] - ops.start[op] < ops.end[best] - ops.start[best])) [best, nearest] = [op, away];
    }
    return best;
  }
  function faultAt(px, py) {
    const row = Math.floor((py - AXIS) / FAULT_ROW), slack = 4;
    return faults.find((fault) => fault.row === row && px >= x(fault.from) - slack && px <= x(fault.to) + slack) || null;
  }
  function rows(op) {
    const at = ops.start[op], error = ops.error[op], node = ops.node[op];
    const during = faults.filter((fault) => fault.from <= ops.end[op] && fault.to >= at).map((fault) => `${fault.id} ${fault.name}`);
    const ended = ops.took[op] === null ? "never completed" : `${duration(ops.took[op])}, until ${moment(at + ops.took[op], 6)}`;
    return [
      ["outcome", { o: "ok (took effect)", f: "fail (did not take effect)", i: "info (may have taken effect)" }[ops.outcome[op]]],
      ["client", `${data.lanes[ops.lane[op]]}, process ${ops.process[op]}`],
      ["node", node === null ? null : data.nodes[node]],
      ["invoked", moment(at, 6)],
      ["duration", ended],
      ["message", error === undefined ? null : data.errors[error]],
      ["active faults", during.join(", ") || "none"],
    ].filter(([, value]) => value !== null);
  }
  const faultRows = (fault) => [
    ["nodes", fault.nodes],
    ["active", `${moment(fault.from, 1)} to ${moment(fault.to, 1)}`],
    [fault.bit ? "effect" : "effect not verified", fault.bit_evidence],
    [fault.healed ? "healed" : "healing not verified", fault.heal_evidence],
  ];
  function fill(element, heading, pairs) {
    const head = document.createElement("strong"), list = document.createElement("dl");
    head.textContent = heading;
    for (const [name, value] of pairs) {
      const [term, words] = [document.createElement("dt"), document.createElement("dd")];
      term.textContent = name;
      words.textContent = value;
      list.append(term, words);
    }
    element.replaceChildren(head, list);
  }
  const heading = (op) => `op ${ops.index[op]}: ${title(op)}`;
  const tip = $("tip"), details = $("details");
  function hint(event, words, pairs) {
    if (!words) { tip.hidden = true; return; }
    fill(tip, words, pairs);
    tip.hidden = false;
    const room = tip.getBoundingClientRect();
    tip.style.left = `${Math.max(4, Math.min(event.clientX + 14, innerWidth - room.width - 8))}px`;
    tip.style.top = `${event.clientY + 18 + room.height > innerHeight ? event.clientY - room.height - 12 : event.clientY + 18}px`;
  }
  function select(op) {
    selected = op;
    if (op !== null) {
      fill(details, heading(op), rows(op));
      if (ops.end[op] < view.from || ops.start[op] > view.to) {
        const half = (view.to - view.from) / 2;
        show(ops.start[op] - half, ops.start[op] + half);
      }
    }
    redraw();
  }

  // ---- Pointer, wheel and keyboard ----

  const lanes = $("lanes");
  const pointers = new Map();
  let moved = false;
  lanes.addEventListener("pointerdown", (event) => {
    if (event.button !== 0) return;
    pointers.set(event.pointerId, event.offsetX);
    lanes.setPointerCapture(event.pointerId);
    moved = false;
  });
  lanes.addEventListener("pointermove", (event) => {
    const px = event.offsetX, py = event.offsetY, before = pointers.get(event.pointerId);
    if (before === undefined) { hover(event, px, py); return; }
    if (!moved && Math.abs(px - before) < 4) return;
    moved = true;
    tip.hidden = true;
    const other = [...pointers].find(([id]) => id !== event.pointerId);
    if (other) {
      const factor = Math.abs(before - other[1]) / Math.max(8, Math.abs(px - other[1]));
      zoom(factor, time(other[1]));
    } else {
      pan((before - px) / (width - GUTTER - RIGHT));
    }
    pointers.set(event.pointerId, px);
  });
  const release = (event) => {
    if (pointers.delete(event.pointerId) && !moved && event.type === "pointerup") {
      const fault = faultAt(event.offsetX, event.offsetY);
      if (fault) fill(details, `${fault.id} ${fault.name}`, faultRows(fault));
      else select(operationAt(event.offsetX, event.offsetY));
    }
  };
  lanes.addEventListener("pointerup", release);
  lanes.addEventListener("pointercancel", release);
  lanes.addEventListener("pointerleave", () => { tip.hidden = true; if (hovered !== null) { hovered = null; redraw(); } });
  lanes.addEventListener("dblclick", (event) => zoom(0.4, time(event.offsetX)));
  // Without a modifier key, the wheel scrolls the page.
  lanes.addEventListener("wheel", (event) => {
    if (event.ctrlKey || event.metaKey) zoom(Math.exp(event.deltaY * (event.deltaMode ? 0.05 : 0.004)), time(event.offsetX));
    else if (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY)) pan((event.deltaX || event.deltaY) / width);
    else return;
    event.preventDefault();
  }, { passive: false });
  function hover(event, px, py) {
    const fault = faultAt(px, py), op = fault ? null : operationAt(px, py);
    if (op !== hovered) { hovered = op; redraw(); }
    if (fault) hint(event, `${fault.id} ${fault.name}`, faultRows(fault));
    else if (op !== null) hint(event, heading(op), rows(op));
    else tip.hidden = true;
  }

  // The overview and the plots show the entire run. Dragging across them selects a range.
  for (const element of [$("overview"), ...plots]) {
    let grabbed = null;
    const timeAt = (clientX) => {
      const area = element.getBoundingClientRect(), px = clientX - area.left;
      if (!element.dataset.plot) return ((px - GUTTER) / (width - GUTTER - RIGHT)) * whole.to;
      return ((px / area.width - plotShare(0)) / (plotShare(whole.to) - plotShare(0))) * data.end;
    };
    element.addEventListener("pointerdown", (event) => {
      grabbed = event.clientX;
      element.setPointerCapture(event.pointerId);
    });
    element.addEventListener("pointermove", (event) => {
      if (grabbed === null) { hint(event, ...figuresAt(element.dataset.plot, timeAt(event.clientX))); return; }
      tip.hidden = true;
      if (Math.abs(event.clientX - grabbed) > 4) {
        const [from, to] = [grabbed, event.clientX].sort((a, b) => a - b).map(timeAt);
        show(Math.max(from, 0), Math.min(to, whole.to));
      }
    });
    element.addEventListener("pointerup", (event) => {
      const half = (view.to - view.from) / 2, at = timeAt(event.clientX);
      if (grabbed !== null && Math.abs(event.clientX - grabbed) <= 4) show(at - half, at + half);
      grabbed = null;
    });
    element.addEventListener("pointercancel", () => { grabbed = null; });
    element.addEventListener("pointerleave", () => { tip.hidden = true; });
  }
  // Returns the tooltip heading and rows of a plot at a time, or nothing outside its data.
  function figuresAt(plot, wanted) {
    if (!plot || wanted < 0 || wanted > data.end) return [];
    if (plot === "series") {
      const at = Math.floor(wanted / step), { series } = data;
      const latency = (name) => [name, series[name][at] === null ? "-" : duration(series[name][at] * 1e3)];
      const counts = ["ok", "fail", "info"].map((name) => [name, series[name][at]]);
      return [`${moment(at * step)} to ${moment((at + 1) * step)}`, [...counts, ...["p50", "p95", "p99"].map(latency)]];
    }
    const { name, unit, lines, times = data.samples.times } = data.samples.charts[plot];
    const after = Math.min(firstAtLeast(times, wanted), times.length - 1);
    const at = after > 0 && wanted - times[after - 1] < times[after] - wanted ? after - 1 : after;
    const value = (values) => (values[at] === null ? "no data" : `${values[at]} ${unit}`);
    return [`${moment(times[at])}: ${name}`, lines.map(([line, values]) => [line || "value", value(values)])];
  }

  function along(by) {
    if (selected === null) {
      const first = firstAtLeast(ops.start, view.from);
      if (first < ops.count) select(first);
      return;
    }
    const lane = ops.lanes[ops.lane[selected]].ops, next = lane[lane.indexOf(selected) + by];
    if (next !== undefined) select(next);
  }
  function across(by) {
    if (selected === null) { along(1); return; }
    for (let lane = ops.lane[selected] + by; ops.lanes[lane]; lane += by) {
      const near = ops.lanes[lane], place = Math.min(firstAtLeast(near.reach, ops.start[selected]), near.ops.length - 1);
      if (place >= 0) { select(near.ops[place]); return; }
    }
  }
  const KEYS = {
    ArrowLeft: () => pan(-0.15), ArrowRight: () => pan(0.15), "+": () => zoom(0.6), "=": () => zoom(0.6), "-": () => zoom(1 / 0.6),
    0: () => show(0, whole.to), n: () => along(1), p: () => along(-1), ArrowDown: () => across(1), ArrowUp: () => across(-1),
    v: () => jump(finding === null ? 0 : (finding + 1) % data.findings.length), Escape: () => { finding = null; select(null); tip.hidden = true; },
  };
  lanes.addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || !KEYS[event.key]) return;
    KEYS[event.key]();
    event.preventDefault();
  });

  // ---- Buttons ----

  function jump(number) {
    if (!data.findings[number]) return;
    finding = number;
    const { named, added, onset } = data.findings[number], all = [...named, ...added];
    const from = Math.min(...all.map((op) => ops.start[op])), to = Math.max(...all.map((op) => (ops.took[op] === null ? ops.start[op] : ops.end[op])));
    select(named[named.length - 1]);
    // Operations that are far from the moment at which the state became wrong would hide its cause.
    const margin = onset && Math.max(onset[1] - onset[0], 1e9);
    if (onset && (from < onset[0] - margin || to > onset[1] + margin || to < onset[1])) show(onset[0] - margin, onset[1] + margin);
    else show(from - (to - from) * 0.25, to + (to - from) * 0.45);
  }
  for (const button of document.querySelectorAll("[data-finding]")) {
    button.addEventListener("click", () => {
      jump(Number(button.dataset.finding));
      $("timeline").scrollIntoView({ block: "start" });
      lanes.focus({ preventScroll: true });
    });
  }
  for (const [id, key] of [["closer", "+"], ["wider", "-"], ["all", 0]]) $(id).addEventListener("click", KEYS[key]);

  // ---- Theme, resizing and printing ----

  const restyle = () => { readColors(); drawAll(); };
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", restyle);
  for (const [event, isPaper] of [["beforeprint", true], ["afterprint", false]]) {
    addEventListener(event, () => { 
      if (isPaper) for (const folded of document.querySelectorAll("details")) folded.open = true;
      document.documentElement.classList.toggle("paper", isPaper);
      restyle();
    });
  }
  new ResizeObserver(redraw).observe(lanes);
  readColors();
  if (data.findings.length && !data.findings[0].allowed) jump(0);
  drawAll();
  // Returns the screen position of the operation with this history index.
  window.hearsay = {
    place(index) {
      const op = ops.index.indexOf(index), area = lanes.getBoundingClientRect();
      if (op < 0) return null;
      const { left, right, middle } = box(op);
      return { x: area.left + (left + right) / 2, y: area.top + middle, outcome: OUTCOMES[ops.outcome[op]] };
    },
  };
})();
