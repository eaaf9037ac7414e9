// What the pages of jobs, partitions and queues share.
import { button, element, refill } from "./dom.js";
import { carryOut, confirm, write } from "./calls.js";

export const quiet = text => element("p", { class: "quiet" }, text);

export const badge = (text, state) => element("span", { class: `badge ${state}` }, text);

// Keeps the offset of a job's time zone, so that a time reads as in its schedule.
export const time = text => text.replace("T", " ").replace(/(\.\d+)?([+-]\d\d:\d\d)$/, " $2").replace("+00:00", "UTC");

// Returns a function that fills a section with the result of describe(), one request at a time.
export function loader(section, describe) {
    let isLoading = false;
    section.append(quiet("Reading…"));
    return async () => {
        if (isLoading)
            return;
        isLoading = true;
        try {
            refill(section, (await describe()).filter(Boolean));
        } catch (failed) {
            refill(section, [element("p", { class: "bad" }, failed.message)]);
        } finally {
            isLoading = false;
        }
    };
}

// A button that sends a change. The question has the title and the text of a confirmation, and optionally its button's label.
export function action(label, path, target, question = null, kind = null) {
    const send = async () => !question || await confirm(question[0], question[1], question[2] ?? label) ? write(path, target) : null;
    const made = button(question ? `${label}…` : label, () => carryOut(made, send), kind);
    // refill() keeps equal elements together with their listeners, so buttons for different targets must differ.
    made.dataset.target = JSON.stringify(target);
    return made;
}

export const actions = (...buttons) => element("div", { class: "actions" }, ...buttons.filter(Boolean));
