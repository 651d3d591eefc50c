// A line chart of the last minute, in SVG.

import {element} from "./show.js";

const SPAN_MS = 60000;
const GAP_MS = 5000; // points that are further apart are not joined
const [LEFT, TOP, BOTTOM] = [54, 6, 20];

function shape(tag, attributes, ...children) {
    const made = document.createElementNS("http://www.w3.org/2000/svg", tag);

    Object.entries(attributes).forEach(([name, value]) => made.setAttribute(name, value));
    made.append(...children);
    return made;
}

// Returns a top for the axis whose half is a round number.
function ceiling(value) {
    const power = 10 ** Math.floor(Math.log10(value));

    return power * [1, 2, 4, 6, 8, 10].find(step => step * power >= value * (1 - 1e-9));
}

export class Chart {
    // names: of the series. valueText, axisText: make a text of a value. least: of the axis' top.
    constructor(figure, {names, valueText, axisText, least}) {
        Object.assign(this, {names, valueText, axisText, least, points: []});
        this.caption = element("figcaption", "");
        this.svg = shape("svg", {"aria-hidden": true});
        figure.append(this.caption, this.svg);
        new ResizeObserver(() => this.draw()).observe(figure);
    }

    // values: one for each series; null where there is none.
    add(values) {
        const at = performance.now();

        this.points = [...this.points.filter(point => at - point.at <= SPAN_MS), {at, values}];
        this.caption.replaceChildren(...this.names.map((name, i) => element("span", "",
            element("span", `series-${i}`, name), " ",
            values[i] === null ? "–" : this.valueText(values[i]))));
        this.draw();
    }

    draw() {
        const {width, height} = this.svg.getBoundingClientRect();
        const values = this.points.flatMap(point => point.values).filter(Number.isFinite);
        const top = ceiling(Math.max(this.least, ...values));
        const x = at => width - (this.points.at(-1).at - at) / SPAN_MS * (width - LEFT);
        const y = value => TOP + (1 - Math.min(value / top, 1)) * (height - TOP - BOTTOM);
        const label = (text, left, base, anchor) =>
            shape("text", {x: left, y: base, "text-anchor": anchor}, text);

        this.svg.replaceChildren(
            ...[0, top / 2, top].flatMap(value => [
                shape("line", {x1: LEFT, x2: width, y1: y(value), y2: y(value)}),
                label(this.axisText(value), LEFT - 8, y(value) + 4, "end"),
            ]),
            label("1 min ago", LEFT, height - 2, "start"),
            label("now", width, height - 2, "end"),
            ...this.names.map((_, i) =>
                shape("path", {class: `series-${i}`, d: this.path(i, x, y)})).reverse());
    }

    path(series, x, y) {
        return this.points.map(({at, values}, i) => {
            const former = this.points[i - 1];
            const isJoined = former && former.values[series] !== null && at - former.at < GAP_MS;

            // "h0" makes a dot of a point that stands alone.
            return values[series] === null ? "" :
                `${isJoined ? "L" : "M"}${x(at).toFixed(1)} ${y(values[series]).toFixed(1)}h0`;
        }).join("");
    }
}
