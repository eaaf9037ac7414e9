import { button, count, data, element, refill, table } from "./dom.js";
import { carryOut, confirm, read, write } from "./calls.js";

const columns = ["Queue", "Depth", "Ready", "Oldest ready item", "Dead letters"];
const quiet = text => element("p", { class: "quiet" }, text);
const linkTo = name => `#/queues/${encodeURIComponent(name)}`;

// Lists the registered queues, or shows the named one with its dead letters.
export function queuesView(main, argument, status) {
    const name = decodeURIComponent(argument);
    const field = element("input", { type: "text", autocomplete: "off", spellcheck: "false", name: "queue", value: name });
    const form = element(
        "form", { class: "fields", onsubmit: event => { event.preventDefault(); location.hash = linkTo(field.value); } },
        element("label", {}, "Queue name", field), element("button", { type: "submit" }, "Show"));
    const list = element("section", {}, quiet("Reading…"));
    main.append(element("h1", {}, "Queues"), form, list);
    let isLoading = false;

    async function load(newest) {
        status = newest ?? status;
        if (isLoading)
            return;
        isLoading = true;
        try {
            refill(list, name ? describeOne(await read("queue", { name }), status?.mayWrite) : describeAll(await read("queues")));
        } catch (failed) {
            refill(list, [element("p", { class: "bad" }, failed.message)]);
        } finally {
            isLoading = false;
        }
    }

    load();
    return { update: load };
}

function describeAll({ queues, hasMore }) {
    return [
        queues.length === 0 ? quiet("No queue is registered. Enter a name, or call AddQueueMetrics.") : table(columns, queues.map(describe)),
        ...hasMore ? [quiet("More queues are not listed.")] : [],
    ];
}

function describeOne(queue, mayWrite) {
    const rows = queue.letters.map(letter => [
        element("span", { title: letter.id }, data(letter.value)),
        count(letter.attempts),
        letter.reason ?? "The consumer crashed or released the item.",
        mayWrite ? actions(queue.name, letter.id) : "",
    ]);
    return [
        table(columns, [describe(queue)]),
        element("h2", {}, "Dead letters"),
        rows.length === 0 ? quiet("The queue has no dead letters.") : table(["Value", "Attempts", "Reason", "Actions"], rows),
        ...queue.deadLetters > rows.length ? [quiet("More dead letters are not listed.")] : [],
    ];
}

function actions(queue, id) {
    const remove = async () => await confirm("Delete the dead letter?", "The item is deleted permanently.", "Delete")
        ? write("queue/delete", { queue, id })
        : null;
    return [
        button("Requeue", event => carryOut(event.target, () => write("queue/requeue", { queue, id }))),
        " ",
        button("Delete", event => carryOut(event.target, remove), "danger"),
    ];
}

function describe({ name, depth, ready, oldestSeconds, deadLetters }) {
    return [
        element("a", { href: linkTo(name) }, name),
        count(depth),
        count(ready),
        ready === 0 ? "none" : oldestSeconds === undefined ? "unknown" : `${count(Math.round(oldestSeconds))} s`,
        element("span", { class: deadLetters > 0 ? "bad" : null }, count(deadLetters)),
    ];
}
