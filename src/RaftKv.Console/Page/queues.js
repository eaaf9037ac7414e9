import { age, count, data, element, noted, table } from "./dom.js";
import { read } from "./calls.js";
import { action, actions, badge, loader, pagedLoader, quiet, time } from "./work.js";

import { groupLink, groupOrItemView, itemLink } from "./groups.js";

const linkTo = name => `#/queues/${encodeURIComponent(name)}`;
const since = item => item.since ? time(item.since) : "unknown";

// Rows move while the page refreshes, so each question names its item.
const about = (item, title, text) => [title, `${text} Item: ${item.value.text ?? item.id}`];
const remove = (path, target, item) => action("Delete", path, target, about(item, "Delete the item?", "It is deleted permanently."), "danger");
const retryOrRemove = effect => (name, item) => [
    action("Retry now", "item-retry", { name, id: item.id }, about(item, "Deliver the item now?", effect)),
    remove("item-delete", { name, id: item.id }, item),
];

// The lists of a queue's page, by the state of their items.
const lists = {
    running: {
        title: "Running",
        column: "Started",
        when: item => noted(element("span", {}, since(item), " ", item.isHung ? badge("Hung", "bad") : null), item.replica && `on ${item.replica}`),
        controls: retryOrRemove("Its running handler is canceled. Effects outside the store may be repeated."),
    },
    delayed: {
        title: "Delayed",
        column: "Due",
        when: item => noted(item.dueTime ? time(item.dueTime) : "unknown", item.since && `delayed since ${since(item)}`),
        controls: retryOrRemove("The rest of its delay is skipped."),
    },
    dead: {
        title: "Dead letters",
        column: "Failed",
        when: since,
        noReason: "The consumer crashed or released the item.",
        controls: (queue, item) =>
            [action("Requeue", "queue/requeue", { queue, id: item.id }), remove("queue/delete", { queue, id: item.id }, item)],
    },
};

// Lists the registered queues, or shows the named one with its items.
export function queuesView(main, argument, status, _, query) {
    const name = decodeURIComponent(argument);
    if (name && (query.get("group") || query.get("item")))
        return groupOrItemView(main, name, query, status?.mayWrite);
    const field = element("input", { type: "text", autocomplete: "off", spellcheck: "false", name: "queue", value: name });
    const form = element(
        "form", { class: "fields", onsubmit: event => { event.preventDefault(); location.hash = linkTo(field.value); } },
        element("label", {}, "Queue name", field), element("button", { type: "submit" }, "Show"));
    const summary = element("section", { class: "work" });
    main.append(element("h1", {}, "Queues"), form, ...name ? [groupForm(name)] : [], summary);
    const loaders = [
        loader(summary, async () => name
            ? describeOne(await read("queue", { name }), status?.mayWrite)
            : describeAll(await read("queues"), status?.mayWrite)),
        ...name ? Object.keys(lists).map(state => itemList(main, name, state, status?.mayWrite)) : [],
    ];
    const update = () => loaders.forEach(load => load());
    update();
    return { update };
}

function groupForm(name) {
    const field = element("input", { type: "text", autocomplete: "off", spellcheck: "false", name: "group" });
    return element(
        "form", { class: "fields", onsubmit: event => { event.preventDefault(); location.hash = groupLink(name, field.value).hash; } },
        element("label", {}, "Group", field), element("button", { type: "submit" }, "Open group"));
}

// The last cell of each row holds its buttons.
const tableFor = (mayWrite, columns, rows) =>
    mayWrite ? table([...columns, "Actions"], rows) : table(columns, rows.map(cells => cells.slice(0, -1)));

function describeAll({ queues, hasMore }, mayWrite) {
    return [
        queues.length === 0
            ? quiet("No queue is registered. Enter a name, or call AddQueueMetrics.")
            : tableFor(mayWrite, ["Queue", "Status", "Depth", "Ready", "Running", "Delayed", "Dead letters"], queues.map(describe)),
        hasMore && quiet("More queues are not listed."),
    ];
}

function describeOne(queue, mayWrite) {
    const { name, blockedGroups, blockedGroupCount } = queue;
    const rows = blockedGroups.map(blocked => [
        groupLink(name, blocked.group), noted(blocked.isDeadLetter ? "Dead letter" : "Retrying", itemLink(name, blocked.itemId)),
        count(blocked.attempts), count(blocked.backlog), blocked.reason,
    ]);
    return [
        ...describeAll({ queues: [queue] }, mayWrite),
        ...rows.length > 0 ? [element("h2", {}, "Blocked groups"), table(["Group", "Blocked by", "Attempts", "Backlog", "Reason"], rows)] : [],
        blockedGroupCount > rows.length && quiet("More blocked groups are not listed. Their items are among the delayed items and dead letters."),
    ];
}

function stateOf(queue) {
    const consumers = `consumers: ${count(queue.consumers)}`;
    if (queue.isPaused)
        return noted(badge("Paused", "warning"), consumers);
    if (queue.isUnconsumed)
        return noted(badge("No consumer", "bad"), "Start a replica with a handler.");
    const needsAttention = queue.hung > 0 || queue.failing > 0 || queue.deadLetters > 0;
    return noted(needsAttention ? badge("Needs attention", "bad") : badge(queue.depth > 0 ? "Active" : "Idle", "good"), consumers);
}

function describe(queue) {
    const { name, ready, oldestSeconds, hung, deadLetters } = queue;
    const bad = text => element("span", { class: "bad" }, text);
    return [
        element("a", { href: linkTo(name) }, name),
        stateOf(queue),
        noted(count(queue.depth), queue.blockedGroupCount > 0 && bad(`blocked groups: ${count(queue.blockedGroupCount)}`)),
        noted(count(ready), ready > 0 && oldestSeconds !== undefined && `oldest: ${age(oldestSeconds)}`),
        noted(count(queue.running), hung > 0 && bad(`${count(hung)} hung`)),
        noted(count(queue.delayed), queue.failing > 0 && bad(`${count(queue.failing)} failing`)),
        deadLetters > 0 ? bad(count(deadLetters)) : "0",
        actions(
            deadLetters > 0 && action("Requeue all", "queue-requeue-all", { name }, ["Requeue all dead letters?", "Each is delivered again."]),
            queue.isPaused ? action("Resume", "queue-resume", { name }) : action("Pause", "queue-pause", { name })),
    ];
}

// Adds the section for one state, and returns the function that refreshes it.
function itemList(main, name, state, mayWrite) {
    const list = lists[state];
    const section = element("section", { class: "work", "data-state": state }, element("h2", {}, list.title));
    main.append(section);
    return pagedLoader(section, after => read("queue/items", { name, state, after }), page => {
        const rows = page.items.map(item => [
            noted(data(item.value), itemLink(name, item.id)), list.when(item), count(item.attempts), item.reason ?? list.noReason,
            actions(...list.controls(name, item)),
        ]);
        return [rows.length === 0 ? quiet("No items.") : tableFor(mayWrite, ["Item", list.column, "Attempts", "Reason"], rows)];
    });
}
