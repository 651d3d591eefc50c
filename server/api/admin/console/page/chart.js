// A line chart over time, in SVG. The caption has the values under the pointer, or the newest.

import {element} from "./show.js";

const [LEFT, TOP, BOTTOM] = [50, 6, 22];
const TICKS_MS = [1, 2, 5, 10, 15, 30].map(minutes => minutes * 60000);
const TICK_WIDTH = 64;

function shape(tag, attributes, ...children) {
    const made = document.createElementNS("http://www.w3.org/2000/svg", tag);

    Object.entries(attributes).forEach(([name, value]) => made.setAttribute(name, value));
    made.append(...children);
    return made;
}

const label = (text, x, y, anchor) => shape("text", {x, y, "text-anchor": anchor}, text);
const clockText = (at, timeStyle) => new Date(at).toLocaleTimeString("en-GB", {timeStyle});

// Returns a top for the axis whose half is a round number.
function ceiling(value) {
    const power = 10 ** Math.floor(Math.log10(value));

    return power * [1, 2, 3, 4, 5, 6, 8, 10].find(step => step * power >= value * (1 - 1e-9));
}

// Returns the runs of neighbouring points that pass the test.
function runsOf(points, test) {
    const runs = [[]];

    points.forEach(point => test(point) ? runs.at(-1).push(point) : runs.push([]));
    return runs.filter(run => run.length > 0);
}

export class Chart {
    // names: of the series. valueText, axisText: make a text of a value. least: of the axis' top.
    constructor(figure, {names, valueText, axisText, least}) {
        Object.assign(this, {names, valueText, axisText, least, points: [], spanMs: 1});
        this.caption = element("figcaption", "");
        this.svg = shape("svg", {"aria-hidden": true});
        this.svg.onpointermove = this.svg.onpointerleave = event => {
            this.pointerX = event.type === "pointermove" ? event.offsetX : undefined;
            this.draw();
        };
        figure.append(this.caption, this.svg);
        new ResizeObserver(() => this.draw()).observe(this.svg);
    }

    // points: {at, values, isWhole}, the oldest first. A value is null where there is none.
    show(points, spanMs) {
        Object.assign(this, {points, spanMs});
        this.draw();
    }

    draw() {
        const {points, spanMs} = this;
        const box = this.svg.getBoundingClientRect();
        const [right, base] = [Math.max(box.width, LEFT + 1), Math.max(box.height - BOTTOM, TOP)];
        const end = points.at(-1)?.at ?? Date.now();
        const top = ceiling(Math.max(this.least, ...points.flatMap(point => point.values)));
        const x = at => right - (end - at) / spanMs * (right - LEFT);
        const y = value => base - value / top * (base - TOP);
        const tickMs = TICKS_MS.find(ms => right - x(end - ms) >= TICK_WIDTH) ?? TICKS_MS.at(-1);
        const ticks = Array.from({length: spanMs / tickMs + 1}, (_, i) => end - end % tickMs - i * tickMs);
        const pointed = points.find(point => x(point.at) >= this.pointerX);

        this.svg.replaceChildren(
            ...runsOf(points, point => !point.isWhole).map(run => shape("rect", {
                x: x(run[0].at) - 1, y: TOP, width: x(run.at(-1).at) - x(run[0].at) + 2, height: base - TOP,
            })),
            ...[0, top / 2, top].flatMap(value => [
                shape("line", {x1: LEFT, x2: right, y1: y(value), y2: y(value)}),
                label(this.axisText(value), LEFT - 8, y(value) + 4, "end"),
            ]),
            ...ticks.filter(at => x(at) >= LEFT).map(at => label(clockText(at, "short"), x(at), base + 18, "middle")),
            ...this.names.flatMap((_, i) => this.paths(i, x, y)),
            ...pointed ? [shape("line", {class: "pointer", x1: x(pointed.at), x2: x(pointed.at), y1: TOP, y2: base})] : []);
        this.showCaption(pointed ?? points.at(-1), pointed ? clockText(pointed.at, "medium") : "");
    }

    paths(series, x, y) {
        return runsOf(this.points, point => point.values[series] !== null).flatMap(run => {
            const line = run.map(({at, values}) => `${x(at).toFixed(1)} ${y(values[series]).toFixed(1)}`).join("L");

            return [
                shape("path", {class: `series-${series} area`, d: `M${line}V${y(0)}H${x(run[0].at)}`}),
                // A point that stands alone becomes a dash.
                shape("path", {class: `series-${series}`, d: `M${line}${run.length === 1 ? "h-4" : ""}`}),
            ];
        });
    }

    showCaption(point, time) {
        this.caption.replaceChildren(...this.names.map((name, i) => element("span", "",
            element("span", `series-${i}`, name), " ",
            Number.isFinite(point?.values[i]) ? this.valueText(point.values[i]) : "–")),
        element("span", "quiet", time));
    }
}
