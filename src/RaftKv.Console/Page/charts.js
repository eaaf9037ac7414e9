// Small charts of the last five minutes.
import { count, element, milliseconds, size } from "./dom.js";

const width = 300;
const height = 60;
const spanMax = 5 * 60 * 1000;

const kinds = [
    { title: "Writes per second", field: "rate", text: rate => rate < 10 ? rate.toFixed(1) : count(Math.round(rate)) },
    { title: "Write latency here, p99", field: "writeMilliseconds", text: milliseconds, none: "No writes were sent here" },
    { title: "Log flush here, p99", field: "flushMilliseconds", text: milliseconds, none: "Nothing was flushed" },
    { title: "Keys and history", field: "storeBytes", text: size },
];

export function charts(samples) {
    return kinds.map(kind => chart(kind, samples));
}

function chart(kind, samples) {
    const values = samples.map(sample => sample[kind.field]).filter(value => value !== undefined);
    const peak = Math.max(0, ...values);
    const span = samples.length < 2 ? 0 : samples.at(-1).time - samples[0].time;
    const note = samples.length < 2 ? ["Collecting…"]
        : values.length === 0 ? [kind.none]
        : [span < 90_000 ? `Last ${Math.round(span / 1000)} s` : `Last ${Math.round(span / 60_000)} min`, `peak ${kind.text(peak)}`];
    const plot = shape("svg", { viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: "none", "aria-hidden": "true" });
    if (span > 0)
        plot.append(...runs(kind.field, samples, Math.min(span, spanMax), peak).flatMap(draw));
    return element(
        "figure", { class: "chart" }, element("figcaption", {}, kind.title),
        element("strong", {}, values.length === 0 ? "–" : kind.text(values.at(-1))), plot,
        element("p", {}, ...note.map(text => element("span", {}, text))));
}

// The line has a gap where nothing was measured. The y axis starts at zero.
function runs(field, samples, span, peak) {
    const found = [[]];
    for (const sample of samples) {
        const x = width - (samples.at(-1).time - sample.time) / span * width;
        if (sample[field] === undefined)
            found.push([]);
        else if (x >= 0)
            found.at(-1).push([x.toFixed(1), (height - 1 - (peak > 0 ? sample[field] / peak : 0) * (height - 6)).toFixed(1)]);
    }
    return found.filter(run => run.length > 0);
}

function draw(run) {
    const line = `M${run.join("L")}`;
    return run.length === 1
        ? [shape("path", { class: "line dot", d: `${line}h0` })]
        : [shape("path", { class: "area", d: `${line}V${height}H${run[0][0]}Z` }), shape("path", { class: "line", d: line })];
}

function shape(name, attributes) {
    const made = document.createElementNS("http://www.w3.org/2000/svg", name);
    for (const [key, value] of Object.entries(attributes))
        made.setAttribute(key, value);
    return made;
}
