// What the pages that refresh themselves share.
import { age, button, element, refill } from "./dom.js";
import { carryOut, confirm, write } from "./calls.js";
import { now, staleAfterSeconds } from "./freshness.js";

export const quiet = text => element("p", { class: "quiet" }, text);

export const badge = (text, state) => element("span", { class: `badge ${state}` }, text);

// Keeps the offset of a job's time zone, so that a time reads as in its schedule.
export const time = text => text.replace("T", " ").replace(/(\.\d+)?([+-]\d\d:\d\d)$/, " $2").replace("+00:00", "UTC");

// Returns a function that fills a section with the result of describe(), one request at a time.
// Content that cannot be refreshed stays, and is marked with its age.
export function loader(section, describe) {
    const warning = element("p", { class: "bad", role: "status", hidden: true });
    const content = element("div", { class: "loaded" }, quiet("Reading…"));
    section.append(warning, content);
    let readAt, failure;
    let isLoading = false;

    function markAge() {
        const seconds = now() - readAt;
        const isStale = readAt !== undefined && (failure !== undefined || seconds > staleAfterSeconds);
        content.classList.toggle("outdated", isStale);
        warning.hidden = !isStale && failure === undefined;
        refill(warning, [warning.hidden ? "" : `${isStale ? `Stale: this was read ${age(seconds)} ago. ` : ""}${failure ?? ""}`]);
    }

    return async () => {
        markAge();
        if (isLoading)
            return;
        isLoading = true;
        const askedAt = now();
        try {
            refill(content, (await describe()).filter(Boolean));
            [readAt, failure] = [askedAt, undefined];
        } catch (failed) {
            failure = failed.message;
            if (failed.isRefusal || readAt === undefined) {
                readAt = undefined;
                content.replaceChildren();
            }
        }
        isLoading = false;
        markAge();
    };
}

// A loader for a list in pages. readPage(cursor) returns a page with the cursor of the next one, and describe(page) its content.
export function pagedLoader(section, readPage, describe) {
    const cursors = [];
    let next;
    const load = loader(section, async () => {
        let cursor, page;
        // The user may turn the page while it is being read.
        do {
            cursor = cursors.at(-1);
            page = await readPage(cursor);
        } while (cursor !== cursors.at(-1));
        next = page.next;
        return [...describe(page), (next || cursor) && actions(
            cursor && button("Previous page", () => { cursors.pop(); load(); }),
            next && button("Next page", () => { if (next !== cursors.at(-1)) cursors.push(next); load(); }))];
    });
    return load;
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
